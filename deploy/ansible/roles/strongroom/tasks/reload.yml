# SPDX-License-Identifier: Apache-2.0
# The command fails if the node rejects its files, and lists the settings that need a restart.
- name: Reload the node
  ansible.builtin.command:
    argv: [strongroom, cluster, reload, --json, --endpoints-only, --endpoints, "{{ member.client_urls | first }}"]
  vars:
    member: "{{ (strongroom_status.stdout | from_json).members | selectattr('name', '==', strongroom_name) | first }}"
  environment: "{{ strongroom_client }}"
  delegate_to: localhost
  become: false
  register: strongroom_reload
  changed_when: strongroom_reload.rc == 0 and (strongroom_reload.stdout | from_json).changed | length > 0

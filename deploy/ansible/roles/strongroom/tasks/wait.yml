# SPDX-License-Identifier: Apache-2.0
- name: Wait until the member has caught up
  ansible.builtin.command:
    argv: [strongroom, member, wait, "{{ strongroom_name }}"]
  environment: "{{ strongroom_client }}"
  delegate_to: localhost
  become: false
  changed_when: false

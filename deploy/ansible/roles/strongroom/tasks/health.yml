# SPDX-License-Identifier: Apache-2.0
# Stops the play unless the cluster is healthy. The members decide that, and the role only reads their findings.
- name: Get the status of the cluster
  ansible.builtin.command:
    argv: [strongroom, status, --json, --wait-timeout, "{{ strongroom_health_timeout }}"]
  environment: "{{ strongroom_client }}"
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  register: strongroom_status
  changed_when: false
  failed_when: strongroom_status.rc not in [0, 8]

- name: Require a healthy cluster
  ansible.builtin.assert:
    that: findings | length == 0
    fail_msg: "The cluster is not healthy: {{ findings | to_json }}"
    quiet: true
  vars:
    findings: >-
      {{ (strongroom_status.stdout | from_json).findings | rejectattr('severity', '==', 'notice')
         | rejectattr('name', 'in', strongroom_ignored_findings) | list }}
  run_once: true

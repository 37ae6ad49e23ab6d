# SPDX-License-Identifier: Apache-2.0
- name: Check that the node can start
  ansible.builtin.command:
    argv: "{{ ['sh', '-s'] + staged | default([]) }}"
    stdin: "{{ lookup('file', 'check.sh') }}"
  changed_when: false

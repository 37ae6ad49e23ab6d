# SPDX-License-Identifier: Apache-2.0
# Adds each host that is not a member yet, or replaces a dead member with it. See docs/operations/ansible.md.
- name: Add one member at a time
  hosts: strongroom
  serial: 1
  strategy: linear # with `free` in ansible.cfg, the other hosts would continue after one has failed a check
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: strongroom
        tasks_from: add

# SPDX-License-Identifier: Apache-2.0
# The second half of a change of the CA. See docs/operations/ansible.md.
- name: Switch to the new CA
  hosts: strongroom
  strategy: linear # with `free` in ansible.cfg, the other hosts would continue after one has failed a check
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: strongroom
        tasks_from: switch-ca

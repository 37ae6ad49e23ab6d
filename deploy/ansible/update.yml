# SPDX-License-Identifier: Apache-2.0
# Deploys the package, the configuration, and the certificates. See docs/operations/ansible.md.
- name: Update one node at a time
  hosts: strongroom
  serial: 1
  strategy: linear # with `free` in ansible.cfg, the other hosts would continue after one has failed a check
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: strongroom
        tasks_from: update

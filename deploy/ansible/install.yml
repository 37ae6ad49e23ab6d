# SPDX-License-Identifier: Apache-2.0
# Installs the nodes from `strongroom cluster init`, and forms their cluster. See docs/operations/ansible.md.
- name: Install a new cluster
  hosts: strongroom
  strategy: linear # with `free` in ansible.cfg, the other hosts would continue after one has failed a check
  any_errors_fatal: true
  become: true
  gather_facts: false
  tasks:
    - ansible.builtin.import_role:
        name: strongroom
        tasks_from: install

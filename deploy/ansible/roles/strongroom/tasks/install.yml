# SPDX-License-Identifier: Apache-2.0
# Installs a new cluster. After the loss of all nodes, new machines look just like those of a new cluster. A file in
# the directory therefore records that its cluster may exist, and no bootstrap is permitted from then on (decision 0466).
- ansible.builtin.import_tasks: inspect.yml

- name: Decide whether the cluster may exist
  ansible.builtin.set_fact:
    strongroom_may_exist: >-
      {{ (strongroom_dir ~ '/operator/bootstrapped') is exists
         or strongroom_machines | selectattr('is_installed') | list | length > 0
         or strongroom_machines | selectattr('has_data') | list | length > 0 }}

- name: Require all hosts, and no earlier cluster
  ansible.builtin.assert:
    that:
      - strongroom_is_complete
      # An interrupted run may have given the permission, so that only the start is left.
      - not strongroom_may_exist or strongroom_machine.has_data or strongroom_machine.has_permission
    fail_msg: >-
      {{ 'Run this playbook without --limit.' if not strongroom_is_complete else
         'This host has no data, and its cluster may exist. Mount its volume, or use add.yml or restore.yml.' }}
    quiet: true

- name: Prepare a new cluster
  when: not strongroom_may_exist
  block:
    - ansible.builtin.import_tasks: package.yml

    - when: not ansible_check_mode # the remaining steps need the package
      block:
        - ansible.builtin.import_tasks: prepare.yml

        - name: Permit the bootstrap
          ansible.builtin.command:
            argv: [strongroom, node, permit-bootstrap, --config, "{{ strongroom_config }}"]

- name: Record that the cluster may exist
  ansible.builtin.copy:
    content: "This directory's cluster may exist, so install.yml permits no other bootstrap.\n"
    dest: "{{ strongroom_dir }}/operator/bootstrapped"
    mode: "0644"
  delegate_to: localhost
  become: false
  run_once: true

# After a manual installation, the directory has no record of the node's files yet.
- ansible.builtin.import_tasks: compare.yml
  vars:
    files: "{{ strongroom_all_files }}"
  when: strongroom_may_exist

# A stopped node with data is left alone, because someone may have stopped it to protect that data.
- ansible.builtin.import_tasks: start.yml
  when: not strongroom_machine.has_data

- ansible.builtin.import_tasks: wait.yml

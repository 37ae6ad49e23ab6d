# SPDX-License-Identifier: Apache-2.0
# Makes this host a member, unless its node is installed. The cluster and the directory show how far an earlier run got.
- ansible.builtin.import_tasks: inspect.yml

- name: List the members
  ansible.builtin.command:
    argv: [strongroom, member, list, --json]
  environment: "{{ strongroom_client }}"
  delegate_to: localhost
  become: false
  check_mode: false
  register: strongroom_list
  changed_when: false

# Otherwise the run would skip this host, and succeed without having added it.
- name: Require that an installed node is a member, and is not the one to replace
  ansible.builtin.assert:
    that:
      - strongroom_name in (strongroom_list.stdout | from_json).members | map(attribute='name') | list
      - strongroom_replaces == '' or strongroom_machine.is_running or not strongroom_machine.has_data
    fail_msg: >-
      This host has a node that is stopped or is no member. Start it if it should stay. To reuse the machine instead, run
      `systemctl disable --now strongroom` there, and move its data and its master key elsewhere.
    quiet: true
  when: strongroom_machine.is_installed

- name: Add the host
  when: not strongroom_machine.is_installed
  block:
    - name: Decide what the cluster needs
      vars:
        members: "{{ (strongroom_list.stdout | from_json).members }}"
        joined: "{{ members | selectattr('started') | map(attribute='name') | list }}"
        waiting: "{{ members | rejectattr('started') | map(attribute='name') | list }}"
      ansible.builtin.set_fact:
        # A member that has not joined needs only its installation, unless its token never reached the directory.
        strongroom_change: >-
          {{ ['replace', strongroom_replaces] if strongroom_replaces in joined and strongroom_name not in waiting
             else ['add'] if strongroom_name not in waiting
             else [] if (strongroom_node_dir ~ '/join.token') is exists
             else ['replace', strongroom_name] }}

    - name: Require a zone, and an unused machine
      ansible.builtin.assert:
        that:
          - strongroom_zone != ''
          - not strongroom_machine.has_data
          - not strongroom_machine.has_key or strongroom_change | length == 0
        fail_msg: Set strongroom_zone for this host. If it has the data or the master key of a former member, move them elsewhere.
        quiet: true

    # A cluster with a dead member is never healthy. Whether it can replace that member is up to its leader.
    - ansible.builtin.import_tasks: health.yml
      when: strongroom_change == ['add']

    - ansible.builtin.import_tasks: package.yml

    - when: not ansible_check_mode # the remaining steps need the package, and the member's directory
      block:
        - name: Change the membership, and write the member's directory
          ansible.builtin.command:
            argv: >-
              {{ ['strongroom', 'member'] + strongroom_change + [strongroom_name, '--zone', strongroom_zone,
                 '--host', strongroom_host, '--out', strongroom_dir] + strongroom_member_options }}
          environment: "{{ strongroom_client }}"
          delegate_to: localhost
          become: false
          when: strongroom_change | length > 0

        - ansible.builtin.import_tasks: shared-settings.yml
        - ansible.builtin.import_tasks: prepare.yml

# An interrupted run may have enabled the node without starting it. A stopped node with data is left alone.
- ansible.builtin.import_tasks: start.yml
  when: not strongroom_machine.has_data

- ansible.builtin.import_tasks: wait.yml
  when: strongroom_machine.is_running or not strongroom_machine.has_data

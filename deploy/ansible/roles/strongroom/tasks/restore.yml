# SPDX-License-Identifier: Apache-2.0
# Restores a backup on one host, and starts all nodes, which then claim their member slots. The command decides
# whether a restore is safe, and fails if it has a loss that strongroom_accept does not name.
- ansible.builtin.import_tasks: inspect.yml

- name: Note the node's own entry in cluster.members, and the addresses at which it looks for its cluster
  vars:
    cluster: "{{ strongroom_node_config.cluster }}"
  ansible.builtin.set_fact:
    strongroom_member: "{{ cluster.members | selectattr('name', '==', strongroom_name) | first }}"
    strongroom_contacts: "{{ cluster.members | map(attribute='peer_address') | list + cluster.join.peers | default([]) }}"

# A configuration lists only the members that existed when it was written, so all of them list the oldest member.
- name: Choose a host that all nodes will find
  vars:
    contacts: "{{ ansible_play_hosts_all | map('extract', hostvars, 'strongroom_contacts') | list }}"
  ansible.builtin.set_fact:
    strongroom_restorer: >-
      {% for host in ansible_play_hosts_all
         if contacts | reject('contains', hostvars[host].strongroom_member.peer_address) | list | length == 0
      %}{{ host if loop.first else '' }}{% endfor %}

- name: Require all hosts, and one that all nodes will find
  ansible.builtin.assert:
    that: strongroom_is_complete and strongroom_restore_from != '' and strongroom_restorer in ansible_play_hosts_all
    fail_msg: >-
      {{ 'Set strongroom_restore_from, and do not use --limit.' if strongroom_restorer else
         'No host is listed in the configuration of every node. Correct their cluster.members or cluster.join.peers.' }}
    quiet: true

- name: Look for an earlier run
  ansible.builtin.stat:
    path: "{{ strongroom_restore_marker }}"
    checksum_algorithm: sha256
  register: strongroom_marker

# Any other data may be that of the old cluster. Starting its nodes would look like a successful restore.
# Once a restore is complete, its cluster is the old one for the next disaster, so it counts only while all nodes run.
- name: Decide whether an earlier run has made this restore
  vars:
    marker: "{{ hostvars[strongroom_restorer].strongroom_marker.stat.checksum | default('') }}"
  ansible.builtin.set_fact:
    strongroom_is_restored: >-
      {{ hostvars[strongroom_restorer].strongroom_machine.has_data
         and (marker == strongroom_restore_request | hash('sha256')
              or marker == (strongroom_restore_request ~ ' completed') | hash('sha256')
                 and strongroom_machines | rejectattr('is_running') | list | length == 0) }}

- name: Require that there is no other data
  ansible.builtin.assert:
    that:
      - strongroom_is_restored or not strongroom_machine.has_data
      # The earlier run has also prepared all hosts.
      - not strongroom_is_restored or strongroom_machine.has_key or strongroom_machine.is_installed
    fail_msg: >-
      {{ 'This host was not part of the restore. Use add.yml.' if strongroom_is_restored else
         'Nothing was restored. If any host has data, recover from that instead: see docs/operations/lost-quorum.md.' }}
    quiet: true

- name: Report that the data is from an earlier run
  ansible.builtin.debug:
    msg: This run restores nothing, because an earlier one has restored these nodes. To restore again, move their data elsewhere.
  when: strongroom_is_restored
  run_once: true

- name: Restore one node
  when: not strongroom_is_restored
  block:
    - ansible.builtin.import_tasks: package.yml

    - when: not ansible_check_mode # the remaining steps need the package
      block:
        - name: Stop a node that waits without data
          ansible.builtin.command:
            argv: [systemctl, stop, strongroom]

        - ansible.builtin.import_tasks: prepare.yml
          vars:
            may_have_rotated_key: true # on a machine that has lost only its data

        - ansible.builtin.import_tasks: restore-backup.yml
          when: inventory_hostname == strongroom_restorer

- ansible.builtin.import_tasks: start.yml
- ansible.builtin.import_tasks: wait.yml

- name: Record that the restore is complete
  ansible.builtin.copy:
    content: "{{ strongroom_restore_request }} completed"
    dest: "{{ strongroom_restore_marker }}"
    mode: "0600"
  diff: false
  when: inventory_hostname == strongroom_restorer and not ansible_check_mode

# SPDX-License-Identifier: Apache-2.0
# Prepares a machine whose node is not installed yet. Only this file copies a master key, and only to a machine that
# has none: the node may have rotated its key, and another one would make its data unreadable.
- name: Require the node's certificate
  ansible.builtin.assert:
    that: not strongroom_gets_certificate or (strongroom_node_dir ~ '/tls/node.crt') is exists
    fail_msg: >-
      Have {{ strongroom_node_dir }}/tls/node.csr signed, save the certificate as node.crt beside it, and run this
      playbook again.
    quiet: true

- name: Copy the master key, unless the machine has one
  ansible.builtin.copy:
    src: "{{ strongroom_node_dir }}/master.key"
    dest: /etc/strongroom/master.key
    force: false
    owner: root
    group: strongroom
    mode: "0640"
  diff: false
  no_log: true

- name: Compare the master key
  ansible.builtin.copy:
    src: "{{ strongroom_node_dir }}/master.key"
    dest: /etc/strongroom/master.key
  check_mode: true
  diff: false
  no_log: true
  register: strongroom_other_key
  when: strongroom_machine.has_key and not may_have_rotated_key | default(false)

# Otherwise the copy in the directory would not decrypt this node's data.
- name: Require the master key of the directory
  ansible.builtin.assert:
    that: strongroom_other_key is not changed
    fail_msg: This machine has another master key. If no data needs it, move /etc/strongroom/master.key elsewhere.
    quiet: true

- name: Copy the token of a member that was added later
  ansible.builtin.copy:
    src: "{{ strongroom_node_dir }}/join.token"
    dest: /etc/strongroom/join.token
    owner: root
    group: strongroom
    mode: "0640"
  when: (strongroom_node_dir ~ '/join.token') is exists
  diff: false
  no_log: true

- ansible.builtin.import_tasks: compare.yml
  vars:
    files: "{{ strongroom_all_files }}"
- ansible.builtin.import_tasks: deploy.yml
- ansible.builtin.import_tasks: drop-in.yml

# Otherwise deploy.yml has done that.
- ansible.builtin.import_tasks: check.yml
  when: strongroom_files.changed | length == 0

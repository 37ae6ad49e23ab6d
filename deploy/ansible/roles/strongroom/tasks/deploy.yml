# SPDX-License-Identifier: Apache-2.0
# Deploys the files that compare.yml has found to differ. The node must be able to restart at any time, so they are
# checked in another directory, and one command then moves them all. Otherwise an interrupted run could leave a key that
# does not match its certificate. If a play has several hosts, none gets its files before all have passed the check.
- name: Prepare the new files
  when: strongroom_files.changed | length > 0
  block:
    - name: Create a directory for the new files
      ansible.builtin.file:
        path: /etc/strongroom/new/tls
        state: directory
        owner: root
        group: strongroom
        mode: "0750"

    - name: Copy the new files
      ansible.builtin.copy:
        src: "{{ strongroom_node_dir }}/{{ item }}"
        dest: /etc/strongroom/new/{{ item }}
        owner: root
        group: strongroom
        mode: "0640"
      loop: "{{ strongroom_files.changed }}"
      diff: false # even the configuration may contain a secret, in a master key command

    - ansible.builtin.import_tasks: check.yml
      vars:
        staged: "{{ strongroom_files.changed }}"

- name: Move the new files into place
  ansible.builtin.shell:
    cmd: |
      set -e; trap '' HUP INT TERM; cd /etc/strongroom
      test -d tls || install -d -m 0750 -g strongroom tls
      sync -f new
      for file in {{ strongroom_files.changed | map('quote') | join(' ') }}; do mv "new/$file" "$file"; done
      rm -r new; sync -f .
  when: strongroom_files.changed | length > 0

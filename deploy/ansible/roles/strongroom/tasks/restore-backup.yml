# SPDX-License-Identifier: Apache-2.0
# Runs `strongroom takeover restore` on this host. The recovery key stays in memory file systems. One shell receives
# and deletes it, because a later task would not run if Ansible were interrupted.
# It uses the command's former name, because the host may have 0.9.0.
- name: Restore the backup
  vars:
    # Without pipelining, Ansible writes a task's arguments to a file on both machines, and leaves that if it is killed.
    ansible_ssh_pipelining: true
    ansible_remote_tmp: /dev/shm # for a connection that has no pipelining
    work: /run/strongroom-restore
    log: /var/log/strongroom-restore.log
    options: >-
      {{ ['--from', strongroom_restore_from, '--config', work ~ '/strongroom.yaml'] + strongroom_restore_options
         + (['--signed-by', strongroom_signed_by] if strongroom_signed_by else ['--dry-run'])
         + (['--accept', strongroom_accept | string] if strongroom_accept else []) }}
  block:
    - name: Create a directory for the restore
      ansible.builtin.file:
        path: "{{ work }}"
        state: directory
        mode: "0700"

    # Each listed member gets a slot. The node's own list is outdated if members were added or replaced. A node that
    # was added later also has the section `join`, which excludes a list.
    - name: Write a configuration that lists the hosts of the inventory
      ansible.builtin.copy:
        content: "{{ strongroom_node_config | combine({'cluster': cluster | combine({'members': members})}) | to_nice_yaml }}"
        dest: "{{ work }}/strongroom.yaml"
        mode: "0600"
      vars:
        cluster: "{{ strongroom_node_config.cluster | dict2items | rejectattr('key', '==', 'join') | items2dict }}"
        members: "{{ ansible_play_hosts_all | map('extract', hostvars, 'strongroom_member') | list }}"
      diff: false
      no_log: true

    # The command of an interrupted run continues, so a repeated one waits for its lock, and its output is kept in a file.
    # The marker is written first, so that restored data never lacks it. On a terminal, the command would wait for a
    # typed consent.
    - name: Run the restore
      ansible.builtin.shell:
        cmd: |
          set -e; umask 077; exec 9>{{ work }}/lock; flock 9
          request={{ strongroom_restore_request | quote }} marker={{ strongroom_restore_marker }}
          if test -e /var/lib/strongroom/format; then
              cat {{ log }}; test "$(cat $marker)" = "$request"; exit
          fi
          trap 'rm -f {{ work }}/recovery.key; test -e /var/lib/strongroom/format || rm -f $marker; cat {{ log }}' EXIT
          trap 'exit 1' HUP INT TERM
          printf %s "$request" >$marker; sync -f $marker; cat >{{ work }}/recovery.key
          strongroom backup restore --recovery-key {{ work }}/recovery.key \
              {{ options | map('string') | map('quote') | join(' ') }} </dev/null >{{ log }} 2>&1
        stdin: "{{ lookup('file', strongroom_recovery_key) }}"
      no_log: true
      register: strongroom_restore
      failed_when: false # the next task shows the output in a readable form

    - name: Show the plan, and any losses
      ansible.builtin.debug:
        msg: "{{ strongroom_restore.stdout_lines + strongroom_restore.stderr_lines }}"
      failed_when: strongroom_restore.rc != 0

    - name: Require the fingerprint
      ansible.builtin.assert:
        that: strongroom_signed_by != ''
        fail_msg: Nothing was restored. Compare `signed by` with your fingerprint, and pass it as strongroom_signed_by.
        quiet: true

# SPDX-License-Identifier: Apache-2.0
# Updates one node. Whether it needs a restart follows from its state, not from what this run has changed, because a
# handler would be lost if the run were interrupted.
- ansible.builtin.import_tasks: inspect.yml

- name: Require an installed node, and one host at a time
  ansible.builtin.assert:
    that:
      - strongroom_machine.is_installed
      - ansible_play_batch | length == 1
    fail_msg: "The service must be enabled, as after install.yml or add.yml, and the play needs `serial: 1`."
    quiet: true

# A node that is down cannot make the cluster worse, and this run may be what repairs it. But someone may have stopped
# it to protect its data, so only a run that is limited to this host starts it.
- name: Decide whether the cluster must be healthy
  ansible.builtin.set_fact:
    strongroom_needs_health: "{{ strongroom_machine.is_running or ansible_play_hosts_all | length > 1 }}"

- ansible.builtin.import_tasks: health.yml
  when: strongroom_needs_health

- ansible.builtin.import_tasks: compare.yml
  vars:
    files: "{{ strongroom_all_files }}"
- ansible.builtin.import_tasks: package.yml
- ansible.builtin.import_tasks: deploy.yml
- ansible.builtin.import_tasks: drop-in.yml

- name: Find the program that is running
  ansible.builtin.shell:
    cmd: |
      systemctl show strongroom -p ActiveState -p NeedDaemonReload
      readlink "/proc/$(systemctl show strongroom -P MainPID)/exe" || true
  check_mode: false
  register: strongroom_program
  changed_when: false

- name: Decide whether a reload is enough
  ansible.builtin.set_fact:
    # The kernel appends " (deleted)" to the link once a package has replaced the program.
    strongroom_is_current: >-
      {{ strongroom_needs_health
         and ['ActiveState=active', 'NeedDaemonReload=no', '/usr/sbin/strongroomd'] is subset(strongroom_program.stdout_lines) }}

- ansible.builtin.import_tasks: reload.yml
  when: strongroom_is_current

- name: Restart the node
  when: not strongroom_is_current or (strongroom_reload.stdout | default('{}', true) | from_json).needs_restart | default([]) | length > 0
  block:
    - ansible.builtin.import_tasks: check.yml

    # The installation has taken time, in which another member may have failed.
    - ansible.builtin.import_tasks: health.yml
      when: strongroom_needs_health

    # systemd completes a restart even if this run is interrupted, whereas a stop would leave the node down.
    - name: Drain and restart the node
      ansible.builtin.shell:
        cmd: systemctl daemon-reload && systemctl restart strongroom

- ansible.builtin.import_tasks: wait.yml

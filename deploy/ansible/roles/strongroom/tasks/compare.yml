# SPDX-License-Identifier: Apache-2.0
# Compares `files`, which are paths in the node's directory, with those on the node. The directory may be an old copy,
# or an agent may renew a certificate on the node. So a file is replaced only if this directory has deployed it, as the
# checksums in its file `deployed` show (decision 0468).
- name: Read the checksums of the node's files
  ansible.builtin.shell:
    cmd: >-
      for file in {{ files | difference(strongroom_unmanaged_files) | map('quote') | join(' ') }}; do
      test ! -e "/etc/strongroom/$file" || (cd /etc/strongroom && sha256sum "$file") || exit; done
  check_mode: false
  register: strongroom_checksums
  changed_when: false

- name: Compare them with the directory
  vars:
    names: "{{ files | difference(strongroom_unmanaged_files) | sort }}"
    paths: "{{ [strongroom_node_dir] | product(names) | map('join', '/') | list }}"
    # Each list has lines as `sha256sum` prints them. The lookup decrypts the files of ansible-vault.
    wanted: "{{ query('file', *paths, rstrip=false) | map('hash', 'sha256') | zip(names) | map('join', '  ') | list }}"
    found: "{{ strongroom_checksums.stdout_lines }}"
    deployed: "{{ lookup('file', strongroom_record).splitlines() if strongroom_record is exists else [] }}"
  ansible.builtin.set_fact:
    strongroom_files:
      changed: "{{ wanted | reject('in', found) | map('regex_replace', '^[0-9a-f]+  ') | list }}"
      unknown: "{{ found | reject('in', wanted + deployed) | map('regex_replace', '^[0-9a-f]+  ') | list }}"
      record: "{{ (deployed + wanted) | unique(case_sensitive=true) | list }}"

- name: Require that the directory knows the files that it replaces
  ansible.builtin.assert:
    that: strongroom_files.unknown | length == 0 or strongroom_overwrite | bool or not strongroom_machine.is_installed
    fail_msg: >-
      These files on the node are not from this directory, and may be newer: {{ strongroom_files.unknown | join(', ') }}.
      Use the current copy of the directory, or copy them into it. If an agent renews them, list them in
      strongroom_unmanaged_files. To replace them anyway, set strongroom_overwrite=true.
    quiet: true

# It precedes the deployment, so that an interrupted run leaves no file on the node that the directory does not know.
- name: Record the checksums in the directory
  ansible.builtin.copy:
    content: "{{ strongroom_files.record | join('\n') }}\n"
    dest: "{{ strongroom_record }}"
    mode: "0644"
  delegate_to: localhost
  become: false
  diff: false
  changed_when: false # a run that leaves the nodes as they are must not report a change

# SPDX-License-Identifier: Apache-2.0
# Installing the package neither starts nor restarts the node.
- name: Require exactly one package
  ansible.builtin.assert:
    that: query('fileglob', strongroom_package) | length == 1
    fail_msg: "{{ strongroom_package }} must match exactly one file. Set strongroom_package."
    quiet: true

- name: Read the version of the package
  ansible.builtin.command:
    argv: [dpkg-deb, --field, "{{ query('fileglob', strongroom_package) | first }}", Version]
  delegate_to: localhost
  become: false
  check_mode: false
  register: strongroom_version
  changed_when: false

- name: Compare it with the installed version
  ansible.builtin.shell:
    cmd: |
      old=$(dpkg-query -W -f '${db:Status-Status} ${Version}' strongroom | sed -n 's/^installed //p')
      new={{ strongroom_version.stdout | quote }}
      if dpkg --compare-versions "$old" lt "$new"; then echo upgrade; elif test "$old" != "$new"; then echo downgrade; fi
  check_mode: false
  register: strongroom_direction
  changed_when: false

# An old copy of your directory has an old package, with which the node may be unable to read its data.
- name: Require your consent to a downgrade
  ansible.builtin.assert:
    that: strongroom_direction.stdout != 'downgrade' or strongroom_allow_downgrade | bool
    fail_msg: >-
      This host has a later version than {{ strongroom_version.stdout }}. Use the current package, or read
      docs/operations/rolling-upgrade.md, and set strongroom_allow_downgrade=true.
    quiet: true

- name: Change the package
  when: strongroom_direction.stdout != ''
  block:
    - name: Copy the package
      ansible.builtin.copy:
        src: "{{ query('fileglob', strongroom_package) | first }}"
        dest: /var/cache/strongroom.deb
        mode: "0644"
      diff: false

    - name: Install the package
      ansible.builtin.apt:
        deb: /var/cache/strongroom.deb
        allow_downgrade: true
        update_cache: true
      when: not ansible_check_mode # the copy is missing

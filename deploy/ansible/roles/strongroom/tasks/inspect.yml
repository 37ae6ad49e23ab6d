# SPDX-License-Identifier: Apache-2.0
# Sets strongroom_machine. A node counts as installed once its service is enabled, which is the last step of
# an installation. An interrupted one is therefore repeated from its start.
#
# The role does not use the module `systemd`, whose result has the service's environment, and so perhaps a key service's token.
- name: Read the state of the machine
  ansible.builtin.shell:
    cmd: |
      set -e; systemctl show strongroom -p UnitFileState -p ActiveState
      # A bootstrap may be replacing the permission with data, so this order finds at least one of them.
      test ! -e /var/lib/strongroom/bootstrap-permission || echo permission
      # If data in another data_dir were overlooked, restore.yml would stop the nodes of a healthy cluster.
      other=$(sed -En "s/^data_dir:\s*[\"']?([^\"'#]*[^\"'#[:space:]]).*/\1/p" {{ strongroom_config }} || true)
      for dir in /var/lib/strongroom "${other:-/var/lib/strongroom}"; do test ! -e "$dir/format" || echo data; done
      test ! -e /etc/strongroom/master.key || echo key
  check_mode: false
  register: strongroom_state
  changed_when: false

- name: Note the state of the machine
  ansible.builtin.set_fact:
    strongroom_machine:
      name: "{{ strongroom_name }}"
      is_installed: "{{ 'UnitFileState=enabled' in strongroom_state.stdout_lines }}"
      is_running: "{{ 'ActiveState=active' in strongroom_state.stdout_lines }}"
      has_permission: "{{ 'permission' in strongroom_state.stdout_lines }}"
      has_data: "{{ 'data' in strongroom_state.stdout_lines }}"
      has_key: "{{ 'key' in strongroom_state.stdout_lines }}"

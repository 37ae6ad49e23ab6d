# SPDX-License-Identifier: Apache-2.0
# It does not block, because the start ends only when the node has found its cluster.
- name: Enable and start the node
  ansible.builtin.command:
    argv: [systemctl, enable, --now, --no-block, strongroom]
  when: not (strongroom_machine.is_installed and strongroom_machine.is_running and strongroom_machine.has_data)

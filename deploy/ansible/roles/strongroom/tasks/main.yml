# SPDX-License-Identifier: Apache-2.0
# Without `tasks_from`, the role updates a node. Its play needs `serial: 1` and `any_errors_fatal: true`.
- ansible.builtin.import_tasks: update.yml

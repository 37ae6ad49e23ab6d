/* SPDX-License-Identifier: Apache-2.0
 *
 * Test helpers that build audit commands and read audit blocks.
 */
#ifndef SR_TESTS_UNIT_STORAGE_AUDIT_COMMANDS_H
#define SR_TESTS_UNIT_STORAGE_AUDIT_COMMANDS_H

#include "storage/audit/export.h"
#include "storage/audit/key_list.h"
#include "storage/mvcc/audit/audit_table.h"
#include "storage/state/audit/audit.h"
#include "tests/unit/storage/backup_commands.h"
#include "tests/unit/storage/policy_commands.h"

static inline Strongroom__Command *audit_command(Strongroom__V1__AuditChange__ChangeCase kind)
{
    Strongroom__Command *command = command_new();
    command->operation_case = STRONGROOM__COMMAND__OPERATION_AUDIT;
    command->audit = commands_alloc(sizeof(*command->audit));
    strongroom__v1__audit_change__init(command->audit);
    command->audit->change_case = kind;
    return command;
}

/* Sets the first policy. It makes one block with two entries: audit.replace and policy.init. */
static inline Strongroom__Command *audit_on(void)
{
    return policy_init("audit.enabled=true");
}

/* Returns all blocks after entry @after, packed. The caller closes the buffer. */
static inline struct sr_buf audit_blocks(struct sr_store *store, uint64_t after)
{
    struct sr_buf all = {0};
    struct sr_view *view = NULL;
    struct sr_err err = {0};
    fixture_ok(sr_view_open(store, &view, &err), &err);
    while (after < view->state.audit.head.number) {
        struct sr_buf page = {0};
        fixture_ok(sr_audit_read(view, NULL, &after, &page, &err), &err);
        sr_buf_append(&all, page.data, page.size);
        sr_buf_close(&page);
    }
    sr_view_close(view);
    return all;
}

#endif

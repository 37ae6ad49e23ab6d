/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests that the header of a snapshot fits into one chunk when every system record is at its
 * limits. A larger header could be neither sent to a member nor backed up.
 *
 * The records are generated from their descriptors. Each number gets its longest encoding, and each
 * string, byte string, and list the size in `limits`. Such a field without a row fails the test, so
 * a new one cannot be forgotten.
 */
#include "proto/member.h"
#include "proto/users.pb-c.h"
#include "storage/audit/block.h"
#include "storage/snapshot/format.h"
#include "storage/state/audit/audit.h"
#include "storage/state/backup/backup_command.h"
#include "storage/state/backup/predecessor.h"
#include "storage/state/backup/protection.h"
#include "storage/state/backup/series.h"
#include "storage/state/backup/used_targets.h"
#include "storage/state/erasure/known_erasures.h"
#include "storage/state/policy/suspensions.h"
#include "storage/state/subject/erasure_state.h"
#include "storage/state/system_records.h"
#include "storage/target/target.h"
#include "tests/unit/storage/store_fixture.h"

/* A field has @count elements of @bytes each. A message with a size is limited as a whole, and one
 * without is filled field by field. Several rows of one field add up. */
struct limit {
    const char *field;
    size_t count;
    size_t bytes;
};

/* The share of each of @parts in a limit that they have together. */
#define SHARE(total, parts) (((total) + (parts)-1) / (parts))

#define SHA256              SR_SHA256_BYTES
#define ACTOR               SR_ACTOR_BYTES_MAX
#define NAME                SR_NAME_BYTES_MAX
#define TARGET              SR_BACKUP_NAME_BYTES_MAX
#define REASON              SR_BACKUP_REASON_BYTES_MAX
#define TEXT                SR_ERASURE_TEXT_BYTES_MAX
#define PATTERN             SR_SUBJECT_PATTERN_BYTES_MAX
/* Only one chain of each target has the field. */
#define IN_ONE_CHAIN(count) SHARE((count)*SR_BACKUP_TARGETS_MAX, SR_BACKUP_CHAINS_MAX)
#define OTHER_ACTIONS       (SR_PENDING_TOTAL_MAX - SR_PENDING_ACTIONS_MAX)
#define INDEX_PATHS         (SR_INDEX_FIELDS_MAX * SR_INDEX_PATHS_MAX)

/* Limits that are private to audit_state.c and issuer_keys.c. */
#define MOVED_GROUPS_MAX 256
#define MASTER_KEYS_MAX  512
#define KEY_ID_BYTES_MAX 64
/* A signed entry number and hash, rounded up. */
#define PRUNE_RECORD_BYTES 256
/* Each takeover adds a gap, and nothing limits their number. This is one a week for 20 years. */
#define TAKEOVERS 1040

static const struct limit limits[] = {
    {"Membership.members", SR_MEMBERS_MAX, 0},
    {"Membership.leaving", SR_MEMBERS_MAX, 0},
    {"Membership.reserved", SR_MEMBERS_MAX, 0},
    {"Membership.removed", SR_REMOVED_MAX, 0},
    {"Membership.alarms", (size_t)SR_ALARMS_MAX, 0},
    {"Membership.parent_key", 1, SR_SIGNING_BYTES},
    {"Membership.abandoned_clusters", SR_ABANDONED_CLUSTERS_MAX, 0},
    {"MemberInfo.name", 1, NAME},
    {"MemberInfo.zone", 1, NAME},
    {"MemberInfo.region", 1, NAME},
    {"MemberInfo.peer_address", 1, SR_ADDRESS_BYTES_MAX},
    {"MemberInfo.client_urls", SR_CLIENT_URLS_MAX, sizeof("https://") + SR_ADDRESS_BYTES_MAX},
    {"MemberInfo.token_hash", 1, SR_TOKEN_HASH_BYTES},
    {"MemberInfo.repair_key", 1, SR_REPAIR_KEY_BYTES},
    {"MemberInfo.repairs", SR_REPAIRS_MAX, 0},
    {"Lineage.promotions", SR_PROMOTIONS_MAX, 0},
    {"Promotion.region", 1, NAME},
    {"Promotion.voters", SR_MEMBERS_MAX, 0},
    {"Promotion.others", SR_MEMBERS_MAX, 0},
    {"Promotion.decided_by", 1, ACTOR},
    {"Promotion.approved_by", 1, ACTOR},
    {"Promotion.signature", 1, SR_PROMOTION_SIGNATURE_BYTES_MAX},
    {"SignedGeneration.signatures", SR_TAKEOVER_SIGNATURES_MAX, 0},
    {"SignedGeneration.signing_key", 1, SR_SIGNING_BYTES},
    {"KeySignature.public_key", 1, SR_SIGNING_BYTES},
    {"KeySignature.value", 1, SR_SIGNATURE_BYTES},
    {"PromotionMerge.losses", SR_PROMOTION_LOSSES_MAX + 1, SR_ERR_TEXT_MAX},

    {"BackupCatalog.public_key", 1, SR_SIGNING_BYTES},
    {"BackupCatalog.wrapping_key_id", 1, SR_KEY_ID_BYTES},
    {"BackupCatalog.secret_sha256", 1, SHA256},
    {"BackupCatalog.claim", SR_BACKUP_CHAINS_MAX, 0},
    {"BackupCatalog.chain", SR_BACKUP_CHAINS_MAX, 0},
    {"BackupCatalog.entry", SR_BACKUP_ENTRIES_MAX, 0},
    {"BackupCatalog.retired_keys", SR_BACKUP_RETIRED_KEYS_MAX, 0},
    {"BackupCatalog.superseded", SR_SUPERSEDED_MAX, 0},
    {"BackupCatalog.inherited", SR_INHERITED_MAX, 0},
    {"BackupCatalog.missing_backups_of", SR_MISSING_BACKUPS_MAX, 0},
    {"BackupCatalog.unchecked_ends", SR_UNCHECKED_ENDS_MAX, 0},
    {"BackupCatalog.used", SR_USED_TARGETS_MAX, 0},
    {"BackupCatalog.predecessor", SR_BACKUP_TARGETS_MAX, 0},
    {"BackupClaim.target", 1, TARGET},
    {"BackupChain.target", 1, TARGET},
    {"BackupChain.last_manifest_sha256", 1, SHA256},
    {"BackupChain.previous_manifest_sha256", 1, SHA256},
    {"BackupChain.keys", 1, SR_KEY_ID_BYTES},
    {"BackupChain.subject_keys", 1, SR_TARGET_TITLE_MAX + SR_TARGET_NAME_MAX},
    {"BackupChain.failure", 1, REASON},
    {"BackupChain.deletion_warning", 1, REASON},
    {"BackupChain.repaired_object", 1, REASON},
    {"BackupChain.lock_failure", 1, REASON},
    {"BackupChain.unshared_member", 1, REASON},
    {"BackupChain.replaced", IN_ONE_CHAIN((size_t)SR_REPLACED_RANGES_MAX), 0},
    {"KeptBackups.full", IN_ONE_CHAIN(SR_KEPT_FULL_MAX), 0},
    {"KeptBackups.ranges", IN_ONE_CHAIN(SR_KEPT_RANGES_MAX), 0},
    {"BackupPosition.manifest_sha256", 1, SHA256},
    {"BackupEntry.target", 1, TARGET},
    {"BackupEntry.archive_id", 1, SR_ARCHIVE_ID_BYTES},
    {"BackupEntry.manifest_sha256", 1, SHA256},
    {"BackupEntry.state_hash", 1, SHA256},
    {"BackupEntry.test_failure", 1, REASON},
    {"BackupRetiredKey.public_key", 1, SR_SIGNING_BYTES},
    {"BackupRetiredKey.wrapping_key_id", 1, SR_KEY_ID_BYTES},
    {"BackupRetiredKey.signature", 1, SR_SIGNATURE_BYTES},
    {"SupersededBackups.target", 1, TARGET},
    {"SupersededBackups.newest", SR_NEWEST_BACKUPS_MAX, 0},
    {"SupersededBackups.error", 1, REASON},
    {"ManifestDigest.sha256", 1, SHA256},
    {"InheritedBackup.manifest_sha256", 1, SHA256},
    {"UsedTarget.name", 1, TARGET},
    {"PredecessorBackups.target", 1, TARGET},
    {"PredecessorBackups.consolidated_sha256", SR_PREDECESSOR_CONSOLIDATED_MAX, SHA256},
    {"PredecessorBackups.earlier_full_sha256", 1, SHA256},

    {"AuthState.users", 1, SR_USERS_BYTES_MAX}, /* together with the roles */
    {"AuthState.roles", 0, 0},
    {"AuthState.guarded_names", SR_GUARDED_NAMES_MAX, 0},

    {"SessionState.sessions", SR_SESSIONS_MAX, 0},
    {"SessionState.failed", SR_FAILED_LOGINS_MAX, 0},
    {"Session.token_sha256", 1, SHA256},
    {"Session.user", 1, SR_USER_NAME_BYTES_MAX},
    {"FailedLogins.user", 1, SR_USER_NAME_BYTES_MAX},

    {"AuditState.prune_record", 1, PRUNE_RECORD_BYTES},
    {"AuditState.expiry_record", 1, PRUNE_RECORD_BYTES},
    {"AuditState.salt_key", 1, SR_AUDIT_SALT_KEY_BYTES},
    {"AuditState.index_hash", 1, SHA256},
    {"AuditState.moved", MOVED_GROUPS_MAX, 0},
    {"AuditState.segment_keys", SR_AUDIT_SEGMENT_KEYS_MAX, 0},
    {"AuditState.master_keys", MASTER_KEYS_MAX, 0},
    {"AuditPolicy.read_prefixes", SR_AUDIT_READS_MAX, SR_AUDIT_PREFIX_BYTES_MAX},
    {"AuditMoved.hash", 1, SHA256},
    {"AuditSegmentKey.key", 1, SR_KEY_BYTES},
    {"AuditSegmentKey.tag", 1, SR_AUDIT_KEY_TAG_BYTES},
    {"MasterKeyAge.fingerprint", 1, SR_KEY_CHECK_CHARS},

    {"ErasureState.patterns", SR_SUBJECT_PATTERNS_MAX, 0},
    {"ErasureState.pending", SR_ERASURES_LISTED_MAX, (size_t)4 * TEXT}, /* as in can_list */
    {"ErasureState.members", SR_KEY_HOLDERS_MAX, 0},
    {"ErasureState.targets", SR_KEY_HOLDERS_MAX, 0},
    {"ErasureState.previous_clusters", SR_PREVIOUS_CLUSTERS_MAX, 0},
    {"ErasureState.copies", SR_KEY_COPIES_MAX, 0},
    {"ErasureState.known_erasures", 1, SR_KNOWN_ERASURES_BYTES_MAX},
    {"ErasureState.wiped_clusters", SR_WIPED_CLUSTERS_MAX, 0},
    {"SubjectPattern.text", 1, PATTERN},
    {"ErasureMember.name", 1, NAME},
    {"ErasureTarget.name", 1, TARGET},
    {"ErasureTarget.error", 1, TEXT},
    {"KeyCopy.name", 1, TEXT},
    {"KeyCopy.target", 1, TARGET},

    {"PolicyState.settings", 1, SR_POLICY_BYTES_MAX},
    /* The administrators' actions are merges, which are larger than any other but the one policy.
     */
    {"PolicyState.pending", SR_PENDING_ACTIONS_MAX, 0},
    {"PolicyState.pending", 1, SR_POLICY_BYTES_MAX},
    {"PolicyState.pending", OTHER_ACTIONS, SHARE(3 * SR_PENDING_KIND_BYTES_MAX, OTHER_ACTIONS)},
    {"PolicyState.revoked", SR_REVOKED_MAX, 0},
    {"PolicyState.revoked_identities", SR_REVOKED_IDENTITIES_MAX + SR_ADMINISTRATORS_MAX, 0},
    {"PolicyState.indexes", SR_INDEXES_MAX, 0},
    {"PolicyState.emergencies", SR_EMERGENCIES_MAX, 0},
    {"PolicyState.retained", SR_RETAINED_PATTERNS_MAX, 0},
    {"PolicyState.finished_purges", SR_PENDING_ACTIONS_MAX, 0},
    {"PolicyState.gaps", TAKEOVERS, 0},
    {"PolicyState.issuer_keys", SR_ISSUERS_MAX, 0},
    {"PolicyState.issuer_suspensions", SR_SUSPENSIONS_MAX, 0},
    {"PendingAction.requester", 1, ACTOR},
    {"PendingAction.approver", 1, ACTOR},
    {"PendingAction.policy", 0, 0},
    {"PendingAction.discard", 0, 0},
    {"PendingAction.reinstate", 0, 0},
    {"PendingAction.drop_index", 0, 0},
    {"PendingAction.access", 0, 0},
    {"PendingAction.create_index", 0, 0},
    {"PendingAction.release_hold", 0, 0},
    {"PendingAction.purge", 0, 0},
    {"PendingAction.shorten_retention", 0, 0},
    {"PendingMerge.target", 1, TARGET},
    {"PendingMerge.manifest_sha256", SR_NEWEST_BACKUPS_MAX, SHA256},
    {"PendingMerge.revocations", SR_REVOKED_PER_COMMAND_MAX, 0},
    {"PendingMerge.retired_ids", SR_RETIRED_PER_MERGE_MAX, SR_SUBJECT_ID_BYTES},
    {"RevokedIdentity.name", 1, ACTOR},
    {"RevokedIdentity.administrator", 1, ACTOR},
    {"IndexStatus.name", 1, SR_INDEX_NAME_BYTES_MAX},
    {"IndexStatus.keys", 1, PATTERN},
    {"IndexStatus.unique_within", 1, PATTERN},
    {"IndexStatus.fields", SR_INDEX_FIELDS_MAX, 0},
    /* Each index can list one conflict beyond the total. Only a build and a drop have a position.
     */
    {"IndexStatus.conflicts", 1 + SHARE(SR_INDEX_ALL_CONFLICTS_MAX, SR_INDEXES_MAX), 0},
    {"IndexStatus.position", 1, SHARE(2 * SR_KEY_BYTES_MAX, SR_INDEXES_MAX)},
    {"IndexField.paths", SR_INDEX_PATHS_MAX, SHARE(SR_INDEX_PATHS_BYTES_MAX, INDEX_PATHS)},
    {"IndexConflict.key", 1, SR_INDEX_CONFLICT_KEY_BYTES_MAX},
    {"IndexConflict.duplicate_key", 1, SR_INDEX_CONFLICT_KEY_BYTES_MAX},
    {"EmergencyAccess.subject", 1, SR_EMERGENCY_SUBJECT_BYTES_MAX},
    {"EmergencyAccess.administrator", 1, ACTOR},
    {"EmergencyAccess.reason", 1, TEXT},
    {"RetainedKeys.keys", 1, PATTERN},
    {"IssuerKeys.name", 1, ACTOR},
    {"IssuerKeys.key_set", 1, SR_KEY_SET_BYTES_MAX},
    {"IssuerKeys.key_ids", SR_KEY_SET_KEYS_MAX, KEY_ID_BYTES_MAX},
    {"IssuerKeys.error", 1, SR_ERR_TEXT_MAX},
    {"IssuerSuspension.accounts", 1, ACTOR},

    {"DictionaryState.dictionaries", SR_DICTIONARIES_MAX, 0},
    {"Dictionary.name", 1, NAME},
    {"Dictionary.content", 1, SHARE(SR_DICTIONARIES_BYTES_MAX, SR_DICTIONARIES_MAX)},
    {"Dictionary.sha256", 1, SHA256},
};

static void append_varint(struct sr_buf *out, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        sr_buf_append_u8(out, (uint8_t)(value | 0x80));
    }
    sr_buf_append_u8(out, (uint8_t)value);
}

/* Appends the longest value of the type of @field, and returns its wire type. */
static ProtobufCWireType append_number(const ProtobufCFieldDescriptor *field, struct sr_buf *out)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_FIXED64:
        sr_buf_append_u64(out, UINT64_MAX);
        return PROTOBUF_C_WIRE_TYPE_64BIT;
    case PROTOBUF_C_TYPE_BOOL:
    case PROTOBUF_C_TYPE_ENUM: /* none has 128 values */
        append_varint(out, 1);
        break;
    case PROTOBUF_C_TYPE_UINT32:
        append_varint(out, UINT32_MAX);
        break;
    default:
        append_varint(out, UINT64_MAX);
    }
    return PROTOBUF_C_WIRE_TYPE_VARINT;
}

static void append_field(const ProtobufCFieldDescriptor *field, ProtobufCWireType type,
                         const struct sr_buf *value, struct sr_buf *out)
{
    append_varint(out, (uint64_t)field->id << 3 | type);
    if (type == PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED) {
        append_varint(out, value->size);
    }
    sr_buf_append(out, value->data, value->size);
}

static bool is_text(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_STRING || field->type == PROTOBUF_C_TYPE_BYTES;
}

static void fill_message(const ProtobufCMessageDescriptor *message, struct sr_buf *out);

/* NOLINTNEXTLINE(misc-no-recursion): no message contains itself */
static void fill_field(const ProtobufCFieldDescriptor *field, struct limit limit,
                       struct sr_buf *out)
{
    SR_AUTO(sr_buf_close) struct sr_buf value = {0};
    ProtobufCWireType type = PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED;
    if (limit.count == 0) {
        return;
    }
    if (limit.bytes > 0) {
        memset(sr_buf_extend(&value, limit.bytes), 'x', limit.bytes);
    } else if (field->type == PROTOBUF_C_TYPE_MESSAGE) {
        fill_message(field->descriptor, &value);
    } else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        /* A list of numbers is packed into one element. */
        for (size_t i = 0; i < limit.count; i++) {
            (void)append_number(field, &value);
        }
        limit.count = 1;
    } else {
        type = append_number(field, &value);
    }
    for (size_t i = 0; i < limit.count; i++) {
        append_field(field, type, &value, out);
    }
}

/* NOLINTNEXTLINE(misc-no-recursion): likewise */
static void fill_message(const ProtobufCMessageDescriptor *message, struct sr_buf *out)
{
    for (unsigned i = 0; i < message->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->fields[i];
        char name[128];
        bool has_limit = false;
        (void)snprintf(name, sizeof(name), "%s.%s", strrchr(message->name, '.') + 1, field->name);
        for (size_t k = 0; k < sizeof(limits) / sizeof(limits[0]); k++) {
            if (strcmp(limits[k].field, name) == 0) {
                has_limit = true;
                fill_field(field, limits[k], out);
            }
        }
        if (!has_limit && (is_text(field) || field->label == PROTOBUF_C_LABEL_REPEATED)) {
            fail_msg("%s needs a row in `limits`", name);
        } else if (!has_limit) {
            fill_field(field, (struct limit){.count = 1}, out);
        }
    }
}

static const ProtobufCMessageDescriptor *descriptor_of(size_t id)
{
    return id == SR_SYSTEM_USERS      ? &strongroom__auth_state__descriptor
           : id == SR_SYSTEM_SESSIONS ? &strongroom__session_state__descriptor
                                      : sr_system_record_types[id].descriptor;
}

/* The catalog has no part that is limited as a whole, so protobuf-c can check the generator. */
static void the_generated_catalog_is_what_a_node_would_pack(void **state)
{
    (void)state;
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    fill_message(descriptor_of(SR_SYSTEM_CATALOG), &packed);
    SR_SHARED const Strongroom__BackupCatalog *catalog =
        sr_shared_unpack(descriptor_of(SR_SYSTEM_CATALOG), sr_buf_bytes(&packed));
    assert_non_null(catalog);
    assert_int_equal(catalog->n_entry, SR_BACKUP_ENTRIES_MAX);
    assert_int_equal(strlen(catalog->entry[0]->test_failure), SR_BACKUP_REASON_BYTES_MAX);
    assert_int_equal(protobuf_c_message_get_packed_size(&catalog->base), packed.size);
}

static void the_largest_header_fits_into_a_chunk(void **state)
{
    (void)state;
    static const uint8_t secret[SR_BACKUP_SECRET_BYTES];
    struct sr_buf records[SR_SYSTEM_RECORDS] = {0};
    struct sr_snapshot_header header = {0};
    SR_AUTO(sr_buf_close) struct sr_buf packed = {0};
    header.state.configuration_size = SR_CONFIGURATION_BYTES_MAX;
    header.state.leases_granted = header.state.audit.head.number = header.state.control.index = 1;
    header.state.subjects.epoch = 1;
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        const struct sr_system_record_type *type = &sr_system_record_types[id];
        assert_true(type->secret_bytes <= sizeof(secret));
        fill_message(descriptor_of(id), &records[id]);
        print_message("%s: %zu bytes\n", type->name, records[id].size);
        header.system_records[id].packed = sr_buf_bytes(&records[id]);
        header.system_records[id].secret = (struct sr_bytes){secret, type->secret_bytes};
    }
    sr_snapshot_header_pack(&header, &packed);
    for (size_t id = 0; id < SR_SYSTEM_RECORDS; id++) {
        sr_buf_close(&records[id]);
    }
    assert_in_range(packed.size, 1, SR_SNAPSHOT_CHUNK_BYTES_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_generated_catalog_is_what_a_node_would_pack),
        cmocka_unit_test(the_largest_header_fits_into_a_chunk),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

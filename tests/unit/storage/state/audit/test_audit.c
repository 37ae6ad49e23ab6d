/* SPDX-License-Identifier: Apache-2.0
 *
 * Tests the audit entries that apply writes, their pruning, and their transfer in Raft snapshots.
 */
#include "storage/snapshot/snapshot.h"
#include "storage/state/backup/backups.h"
#include "tests/unit/storage/audit_commands.h"

static void add_word(struct sr_buf *text, struct sr_bytes word)
{
    sr_buf_append(text, word.data, word.size);
    sr_buf_append(text, " ", word.size > 0);
}

static void add_line(void *text, const struct sr_audit_entry *entry)
{
    struct sr_reader keys =
        sr_reader_of(entry->fields[SR_AUDIT_KEYS].data, entry->fields[SR_AUDIT_KEYS].size);
    struct sr_audit_key key;
    add_word(text, entry->fields[SR_AUDIT_OPERATION]);
    add_word(text, entry->fields[SR_AUDIT_OUTCOME]);
    add_word(text, entry->fields[SR_AUDIT_DETAIL]);
    while (sr_audit_keys_next(&keys, &key)) {
        sr_buf_append(text, (char[]){(char)key.use, ':'}, 2);
        add_word(text, key.begin);
        add_word(text, key.end);
    }
}

/* The entries that @command makes. */
static const char *entries_of(struct fixture *fixture, const Strongroom__Command *command)
{
    uint64_t before = sr_store_audit_span(fixture->store).head.number;
    (void)apply(fixture, command);
    struct sr_buf blocks = audit_blocks(fixture->store, before);
    struct sr_reader reader = sr_reader_of(blocks.data, blocks.size);
    struct sr_buf text = {0};
    struct sr_audit_block block;
    while (sr_audit_block_read(&reader, &block)) {
        assert_int_equal(sr_audit_block_each(&block, add_line, &text, NULL), SR_OK);
    }
    sr_buf_append_u8(&text, 0);
    const char *kept = text_of((char *)text.data);
    sr_buf_close(&text);
    sr_buf_close(&blocks);
    return kept;
}

#define assert_entries(command, text) assert_string_equal(entries_of(*state, command), text)

/* These texts are hashed. If one changes, old and new nodes diverge. */
static void each_command_has_its_entry(void **state)
{
    assert_entries(put_text("a", "secret"), "");
    assert_entries(
        audit_on(),
        "audit.replace ok enabled=1 retention_ms=189388800000 was_enabled=0 was_authenticated=0 "
        "max_staleness_ms=15000 policy.init ok version=1 changes=\"audit.enabled: false -> "
        "true\" ");
    assert_entries(audit_on(), "");
    assert_entries(with_id(put_text("a", "secret"), 1), "put ok p:a ");
    assert_entries(with_id(put_text("a", "secret"), 1), "");
    assert_entries(under_lease(put_text("a", "secret"), 9), "put LEASE_NOT_FOUND p:a ");
    Etcdserverpb__TxnRequest *request = when(txn_request(), compare_value("a", 0, "other"));
    then(request, op_put(put_request("not-this", "secret")));
    otherwise(request, op_txn(then(txn_request(), op_range(range_request("b", "c")))));
    assert_entries(txn(request), "txn ok c:a r:b c ");
    Strongroom__Command *with_previous = del(delete_request("a", "b"));
    with_previous->delete_range->prev_kv = true;
    assert_entries(with_id(with_previous, 2), "delete_range ok r:a b d:a b ");
    assert_entries(with_previous, "repeated ok first_revision=4 r:a b ");
    assert_entries(grant(26, 60), "lease.grant ok TTL=60 ID=1a ");
    applied(*state, under_lease(put_text("l", ""), 26));
    assert_entries(expire(26, 1, COMMANDS_TERM), "lease.expire ok id=1a number=1 term=5 d:l ");
    assert_entries(expire(26, 1, COMMANDS_TERM), "");
    assert_entries(init_backup(7), "backup.init ok ");
    applied(*state, init_voters(3));
    assert_entries(consistency_check(), "");
    Strongroom__Command *removal = remove_member(3);
    removal->cluster->forced = true;
    assert_entries(removal, "cluster.remove ok forced=1 remove=0000000000000003 ");
}

/* Auditing starts before the other effects of a policy, and ends after them. */
static void the_effects_of_a_policy_are_audited_in_order(void **state)
{
    const char *text = entries_of(
        *state, policy_init("audit.enabled=true auth.required=true erasure.grace_period=0"));
    assert_ptr_equal(strstr(text, "audit.replace ok enabled=1 "), text);
    assert_non_null(strstr(
        text, "max_staleness_ms=15000 auth.policy ok max_login_attempts=10 "
              "lockout_duration_ms=900000 token_idle_timeout_ms=900000 token_max_age_ms=86400000 "
              "required=1 was_authenticated=0 policy.init ok "));

    text = entries_of(*state, policy_apply(NULL, "auth.required=true auth.max_login_attempts=3"));
    assert_ptr_equal(strstr(text, "audit.replace ok enabled=0 was_enabled=1 was_authenticated=1 "
                                  "max_staleness_ms=15000 policy.apply ok "),
                     text);
    assert_entries(put_text("a", ""), "");
}

/* The head of a new store's chain after one put, if the audit began with random bytes of @fill. */
static struct sr_audit_link head_with_random(uint8_t fill)
{
    struct fixture fixture;
    uint8_t random[SR_POLICY_RANDOM_BYTES];
    memset(random, fill, sizeof(random));
    fixture_init(&fixture);
    fixture_open(&fixture);
    Strongroom__Command *commands[] = {audit_on(), put_text("person/1/hiv", "")};
    commands[0]->policy->random = (ProtobufCBinaryData){sizeof(random), random};
    for (size_t i = 0; i < 2; i++) {
        commands[i]->wall_ms = 1000;
        applied(&fixture, commands[i]);
    }
    struct sr_audit_link head = sr_store_audit_span(fixture.store).head;
    struct sr_buf blocks = audit_blocks(fixture.store, 0);
    assert_null(memmem(blocks.data, blocks.size, random, 16));
    sr_buf_close(&blocks);
    fixture_close(&fixture);
    return head;
}

static void a_hash_does_not_confirm_a_guess_of_the_entries(void **state)
{
    (void)state;
    struct sr_audit_link heads[] = {head_with_random(1), head_with_random(1), head_with_random(2)};
    assert_true(sr_audit_link_equal(&heads[0], &heads[1]));
    assert_false(sr_audit_link_equal(&heads[0], &heads[2]));
}

static Strongroom__Command *put_long(unsigned number)
{
    char key[401];
    (void)snprintf(key, sizeof(key), "%0400u", number);
    return put_text(key, "");
}

static void no_key_of_a_large_lease_is_left_out(void **state)
{
    size_t count = 0;
    applied(*state, audit_on());
    applied(*state, grant(1, 60));
    for (unsigned i = 0; i < 200; i++) {
        applied(*state, under_lease(put_long(i), 1));
    }
    const char *text = entries_of(*state, revoke_lease(1));
    assert_non_null(strstr(text, "lease.revoke.continued ok"));
    for (; *text != 0; text++) {
        count += *text == ':';
    }
    assert_int_equal(count, 200);
}

/* A transaction's error reveals which branch ran, and so the results of its compares. */
static void a_failed_transaction_names_every_key_that_it_observed(void **state)
{
    applied(*state, audit_on());
    Etcdserverpb__TxnRequest *failing = txn_request();
    for (unsigned i = 0; i < 100; i++) {
        then(failing, op_put(under_lease(put_long(i), 1)->put));
    }
    then(failing, op_txn(when(txn_request(), compare_value("record", 0, "guess"))));
    const char *text = entries_of(*state, txn(failing));
    assert_non_null(strstr(text, "txn LEASE_NOT_FOUND"));
    assert_non_null(strstr(text, "c:record"));

    /* One that is rejected before it runs has observed nothing, and its entry stays small. */
    applied(*state, with_id(txn(txn_request()), 1));
    Strongroom__Command *rejected = with_id(txn(failing), 1);
    rejected->request_digest++;
    text = entries_of(*state, rejected);
    assert_non_null(strstr(text, "txn REQUEST_ID_REUSED more_keys=1"));
    assert_in_range(strlen(text), 800, 1100);
}

static void the_longest_range_is_named_in_full_unless_it_is_rejected(void **state)
{
    static char begin[SR_KEY_BYTES_MAX + 1];
    static char end[SR_KEY_BYTES_MAX + 1];
    memset(begin, 'a', SR_KEY_BYTES_MAX);
    memset(end, 'b', SR_KEY_BYTES_MAX);
    applied(*state, audit_on());
    Etcdserverpb__TxnRequest *request = then(txn_request(), op_delete(delete_request(begin, end)));
    then(request, op_put(put_request("next", "1")));
    const char *text = entries_of(*state, with_id(txn(request), 1));
    assert_non_null(strstr(text, begin));
    assert_non_null(strstr(text, end));
    assert_non_null(strstr(text, "p:next"));

    Strongroom__Command *rejected = with_id(txn(request), 1);
    rejected->request_digest++;
    text = entries_of(*state, rejected);
    assert_non_null(strstr(text, "more_keys=1 d:aaa"));
    assert_in_range(strlen(text), 800, 1100);
}

static Strongroom__Command *pruning(const struct fixture *fixture, struct sr_buf *prune_record,
                                    uint64_t member_id)
{
    Strongroom__Command *command = audit_command(STRONGROOM__V1__AUDIT_CHANGE__CHANGE_PRUNE);
    Strongroom__V1__AuditPrune *wanted = commands_alloc(sizeof(*wanted));
    strongroom__v1__audit_prune__init(wanted);
    if (prune_record->size > 0) { /* it is empty if no entry has expired */
        void *copy = commands_alloc(prune_record->size);
        memcpy(copy, prune_record->data, prune_record->size);
        wanted->prune_record = (ProtobufCBinaryData){prune_record->size, copy};
    }
    SR_SHARED const Strongroom__V1__AuditState *state = sr_store_audit(fixture->store);
    SR_SHARED const Strongroom__V1__PolicyState *policy = sr_store_policy(fixture->store);
    wanted->expiry_reports = state->expiry_reports;
    wanted->policy_version = policy->version;
    wanted->member_id = member_id;
    command->audit->prune = wanted;
    sr_buf_close(prune_record);
    return command;
}

/* Appends a prune record for the entries up to @last that are a second old at @now_ms, if any. */
static void sign_expired(struct fixture *fixture, uint64_t now_ms, uint64_t last,
                         struct sr_buf *out)
{
    struct sr_audit_link base;
    struct sr_err err = {0};
    fixture_ok(sr_audit_find_expired(fixture->store, now_ms, 1000, last, &base, &err), &err);
    if (base.number > 0) {
        fixture_ok(sr_audit_sign_prune_record(fixture->store, &base, out, &err), &err);
    }
}

/* Prunes as member @member_id with the clock at @now_ms. Returns the number of the new base. */
static uint64_t prune_at(struct fixture *fixture, uint64_t member_id, uint64_t now_ms)
{
    struct sr_buf prune_record = {0};
    sign_expired(fixture, now_ms, UINT64_MAX, &prune_record);
    applied(fixture, pruning(fixture, &prune_record, member_id));
    return sr_store_audit_span(fixture->store).base.number;
}

/* Writes @count entries. Entry N has time N, except for one from a fast clock. */
static void fill(struct fixture *fixture, unsigned count)
{
    applied(fixture, init_voters(3));
    applied(fixture, init_backup(7));
    applied(fixture, policy_init("audit.enabled=true audit.retention=1s")); /* entries 1 and 2 */
    for (unsigned i = 3; i <= count; i++) {
        Strongroom__Command *command = with_id(put_long(i % 10), i);
        command->wall_ms = i == 50 ? 5000 : i;
        applied(fixture, command);
    }
    fixture_flush(fixture);
}

static void pruning_needs_two_clocks_and_the_cluster_key(void **state)
{
    struct fixture *fixture = *state;
    struct sr_backup_secret *secret = NULL;
    struct sr_buf prune_record = {0};
    fill(fixture, 300);
    int64_t bytes = sr_gauge_read(&fixture->store->metrics.audit_bytes);
    assert_int_equal(prune_at(fixture, 1, 999999), 0);
    assert_int_equal(prune_at(fixture, 1, 999999), 0);

    struct sr_audit_link link = sr_store_audit_span(fixture->store).head;
    assert_int_equal(sr_audit_prune_record_sign(&link, fixture_master_key, &prune_record, NULL),
                     SR_OK);
    assert_entries(pruning(fixture, &prune_record, 2), "");
    link.hash[0] ^= 1;
    assert_int_equal(sr_store_backup_secret(fixture->store, &secret, NULL), SR_OK);
    assert_int_equal(sr_audit_prune_record_sign(&link, secret->signing_seed, &prune_record, NULL),
                     SR_OK);
    sr_backup_secret_free(secret);
    assert_entries(pruning(fixture, &prune_record, 2), "");

    assert_int_equal(prune_at(fixture, 2, 1201), 200);
    fixture_flush(fixture);
    fixture_reopen(fixture);
    assert_int_equal(sr_store_audit_span(fixture->store).base.number, 200);
    assert_true(sr_gauge_read(&fixture->store->metrics.audit_bytes) < bytes / 2);
}

/* A command that moves the entries up to @last. Make it before any are moved. */
static Strongroom__Command *moving(struct fixture *fixture, uint64_t last)
{
    struct sr_buf prune_record = {0};
    sign_expired(fixture, 999999, last, &prune_record);
    Strongroom__Command *command = pruning(fixture, &prune_record, 1);
    command->audit->change_case = STRONGROOM__V1__AUDIT_CHANGE__CHANGE_MOVE;
    command->audit->move->newest_ms = last;
    return command;
}

static uint64_t expired_until(struct fixture *fixture)
{
    SR_SHARED const Strongroom__V1__AuditState *record = sr_store_audit(fixture->store);
    struct sr_audit_prune_record prune_record = {0};
    if (record->expiry_record.len > 0) {
        assert_int_equal(sr_audit_prune_record_open(record->expiry_record, &prune_record, NULL),
                         SR_OK);
    }
    return prune_record.base.number;
}

static void moved_entries_expire_in_order_and_by_two_clocks(void **state)
{
    struct fixture *fixture = *state;
    fill(fixture, 300);
    Strongroom__Command *later = moving(fixture, 200);
    applied(fixture, moving(fixture, 100));
    applied(fixture, later);
    fixture_flush(fixture);
    fixture_reopen(fixture);

    (void)prune_at(fixture, 1, 1099);
    (void)prune_at(fixture, 2, 1099);
    (void)prune_at(fixture, 1, 999999);
    (void)prune_at(fixture, 1, 999999);
    assert_int_equal(expired_until(fixture), 0);
    assert_int_equal(prune_at(fixture, 2, 1150), 200);
    assert_int_equal(expired_until(fixture), 100);
    (void)prune_at(fixture, 1, 1290);
    assert_int_equal(prune_at(fixture, 2, 1290), 200);
    assert_int_equal(expired_until(fixture), 200);
    (void)prune_at(fixture, 1, 1290);
    assert_int_equal(prune_at(fixture, 2, 1290), 289);
    assert_int_equal(expired_until(fixture), 289);
}

static void an_interrupted_snapshot_resumes_within_the_audit_log(void **state)
{
    struct fixture *fixture = *state;
    struct fixture to;
    struct sr_snapshot_reader *reader = NULL;
    struct sr_snapshot_writer *writer = NULL;
    struct sr_snapshot_position position = {0};
    struct sr_snapshot_chunk chunk = {0};
    struct sr_err err = {0};
    unsigned breaks = 0;
    fill(fixture, 10000);
    (void)prune_at(fixture, 1, 1101);
    assert_int_equal(prune_at(fixture, 2, 1101), 100);
    fixture_flush(fixture);
    struct sr_audit_span span = sr_store_audit_span(fixture->store);
    fixture_ok(sr_snapshot_reader_open(fixture->store, &reader, &err), &err);
    (void)prune_at(fixture, 1, 2001);
    assert_int_equal(prune_at(fixture, 2, 2001), 1000); /* the pin keeps them */
    fixture_flush(fixture);

    fixture_init(&to);
    struct sr_snapshot_writer_options options = {.dir = to.dir,
                                                 .keyring = to.keyring,
                                                 .cluster_id = FIXTURE_CLUSTER,
                                                 .member_id = FIXTURE_MEMBER};
    fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
    while (!chunk.last) {
        fixture_ok(sr_snapshot_reader_next(reader, &chunk, &err), &err);
        fixture_ok(sr_snapshot_writer_put(writer, &chunk, &err), &err);
        sr_snapshot_writer_position(writer, &position);
        if (position.chunk > 0 && chunk.data.data[0] == 'A' && breaks++ == 0) {
            sr_snapshot_writer_close(writer);
            fixture_ok(sr_snapshot_writer_open(&options, &writer, &err), &err);
            fixture_ok(sr_snapshot_reader_seek(reader, &position, &err), &err);
        }
    }
    assert_true(breaks > 0);
    fixture_ok(sr_snapshot_writer_finish(writer, &err), &err);
    sr_snapshot_writer_close(writer);
    sr_snapshot_reader_close(reader);
    fixture_open(&to);
    assert_memory_equal(&to.store->apply.audit, &span, sizeof(span));
    fixture_close(&to);
}

static void a_policy_that_disables_auditing_gets_all_of_its_entries(void **state)
{
    applied(*state, policy_init("audit.enabled=true erasure.grace_period=0"));
    const char *text =
        entries_of(*state, policy_apply(NULL, "erasure.grace_period=0 access.roles[0].name=first "
                                              "access.roles[1].name=second"));
    assert_non_null(strstr(text, "first"));
    assert_non_null(strstr(text, "second"));
    assert_non_null(strstr(text, "policy.apply ok"));
    assert_entries(put_text("a", ""), "");
}

static void a_revoked_certificate_gets_only_a_small_entry(void **state)
{
    applied(*state, audit_on());
    applied(*state, policy_revoke(NULL, 7, 1));
    Strongroom__Command *command = txn(txn_request());
    for (unsigned i = 0; i < 10; i++) {
        then(command->txn, op_put(put_long(i)->put));
    }
    command->revocation_id = 7;
    assert_non_null(strstr(entries_of(*state, command), "txn CERTIFICATE_REVOKED more_keys=1"));
}

/* One held person keeps all segments, and so their keys. */
static void segment_keys_are_renewed_daily_for_eight_years(void **state)
{
    enum { ROTATIONS = 8 * 366 };
    struct fixture *fixture = *state;
    uint8_t tag[SR_AUDIT_KEY_TAG_BYTES] = {0};
    uint8_t bytes[SR_KEY_BYTES] = {0};
    Strongroom__V1__AuditSegmentKey key = STRONGROOM__V1__AUDIT_SEGMENT_KEY__INIT;
    key.key = (ProtobufCBinaryData){sizeof(bytes), bytes};
    key.tag = (ProtobufCBinaryData){sizeof(tag), tag};
    fill(fixture, 3);
    for (uint64_t i = 1; i <= ROTATIONS; i++) {
        Strongroom__Command *command =
            audit_command(STRONGROOM__V1__AUDIT_CHANGE__CHANGE_ADD_SEGMENT_KEY);
        sr_put_u64(tag, i);
        command->audit->add_segment_key = &key;
        applied(fixture, command);
    }
    fixture_flush(fixture);
    fixture_reopen(fixture);
    SR_SHARED const Strongroom__V1__AuditState *record = sr_store_audit(fixture->store);
    assert_int_equal(record->n_segment_keys, ROTATIONS);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        commands_test(each_command_has_its_entry),
        commands_test(the_effects_of_a_policy_are_audited_in_order),
        commands_test(a_hash_does_not_confirm_a_guess_of_the_entries),
        commands_test(no_key_of_a_large_lease_is_left_out),
        commands_test(a_failed_transaction_names_every_key_that_it_observed),
        commands_test(the_longest_range_is_named_in_full_unless_it_is_rejected),
        commands_test(pruning_needs_two_clocks_and_the_cluster_key),
        commands_test(moved_entries_expire_in_order_and_by_two_clocks),
        commands_test(segment_keys_are_renewed_daily_for_eight_years),
        commands_test(an_interrupted_snapshot_resumes_within_the_audit_log),
        commands_test(a_policy_that_disables_auditing_gets_all_of_its_entries),
        commands_test(a_revoked_certificate_gets_only_a_small_entry),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

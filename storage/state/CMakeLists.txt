# Each folder depends only on those listed above it, which tests/lint/layers checks.
strongroom_library(sr_state
    SOURCES
        range/range.c range/range_sort.c range/response.c
        core/change.c core/cost.c
        auth/access.c auth/access_check.c auth/key_ranges.c auth/permissions.c auth/protected_keys.c auth/rights.c
        auth/users_lists.c auth/widening.c auth/widening_level_1.c
        pending/pending_list.c pending/pending_purge.c pending/validate.c
        control/lookup.c control/row_level.c control/stamp.c control/values.c
        policy/admission.c policy/confirmation.c policy/identities.c policy/issuer_keys.c
        policy/policy_state.c policy/retention_edit.c policy/safeguards.c policy/suspensions.c
        users/reconcile.c users/sessions_command.c users/users_command.c users/users_state.c
        review/changes.c
        values/command_values.c values/dictionaries.c
        subject/erasure_state.c subject/subject_command.c subject/subject_result.c
        blob/format.c blob/garbage.c blob/read.c blob/source.c blob/upload.c
        cluster/alarm_commands.c cluster/cluster_command.c cluster/cluster_response.c cluster/member_commands.c
        cluster/membership.c cluster/expected_members.c cluster/membership_builder.c cluster/membership_check.c cluster/repair_commands.c
        backup/backup_command.c backup/backup_secret.c backup/backup_window.c backup/catalog.c backup/catalog_query.c
        backup/catalog_builder.c backup/claim_commands.c backup/series.c backup/stored_commands.c
        backup/predecessor.c backup/protection.c backup/remainder.c backup/successor.c backup/summary.c backup/used_targets.c
        audit/audit_apply.c audit/audit_offline.c audit/audit_sign.c audit/audit_state.c audit/audit_step.c
        index/build.c index/case_fold.c index/conflicts.c index/extract.c index/find.c index/spans.c index/tuples.c
        index/update.c index/value.c index/derive.c index/read_ahead.c index/rebuild.c
        kv/blob_command.c kv/compare.c kv/origin.c kv/revision.c kv/txn.c kv/txn_path.c kv/txn_read.c
        watch/events.c
        lease/lease.c lease/lease_access.c lease/lease_read.c lease/renewal.c
        history/audit_expiry.c history/export.c history/purge.c history/time_search.c history/versions.c
        history/changes.c history/feed_position.c history/purged_result.c history/selection.c
        history/subject_accesses.c history/subject_export.c history/subject_versions.c
        erasure/due.c erasure/erasure_command.c erasure/grace_period.c erasure/key_copies.c erasure/legacy.c
        erasure/known_erasures.c erasure/retain_until.c policy_change/retention_command.c
        erasure/builder.c erasure/configure.c erasure/former_clusters.c
        erasure/register.c erasure/request_page.c erasure/resolve.c
        erasure/shortenings.c erasure/step.c erasure/step_effects.c erasure/sweep.c
        review/audit_count.c review/audit_query.c review/audit_search.c review/certificate.c
        review/evidence.c review/evidence_search.c review/page.c review/subject.c
        policy_change/access_command.c policy_change/declared.c policy_change/dictionary_command.c
        policy_change/discard.c policy_change/emergency.c policy_change/hold_command.c policy_change/identity_command.c
        policy_change/index_command.c policy_change/merge_action.c policy_change/pending_command.c
        policy_change/policy_command.c policy_change/policy_effects.c policy_change/purge_command.c
        policy_change/issuer_command.c policy_change/revocations.c policy_change/settings_command.c policy_change/step.c
        takeover/from_keys.c takeover/later_keys.c
        takeover/install.c takeover/install_command.c takeover/install_context.c
        takeover/install_markers.c takeover/install_policy.c takeover/install_purges.c takeover/install_register.c
        takeover/subject_commands.c takeover/subject_holds.c takeover/subject_scan.c
        takeover/install_subjects.c takeover/install_users.c
        takeover/legacy_erasures.c takeover/promotion.c
        apply.c entry.c execute.c open.c system_records.c usage.c
    LINK sr_policy sr_mvcc sr_raftlog sr_proto)

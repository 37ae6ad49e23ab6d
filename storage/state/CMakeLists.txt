strongroom_library(sr_state
    SOURCES auth/access.c auth/access_check.c apply.c audit/audit_apply.c audit/audit_offline.c
        audit/audit_state.c audit/audit_sign.c backup/backup_command.c backup/catalog.c backup/remainder.c backup/successor.c
        backup/backup_secret.c backup/catalog_query.c backup/backup_window.c backup/summary.c backup/used_targets.c
        blob/blob_command.c blob/format.c blob/garbage.c blob/read.c blob/source.c
        cluster/cluster_response.c cluster/cluster_command.c cluster/membership_check.c
        cluster/membership.c cluster/promotion.c kv/compare.c entry.c execute.c watch/events.c auth/key_ranges.c
        lease/lease.c lease/lease_access.c lease/lease_read.c lease/renewal.c open.c system_records.c kv/range.c
        kv/range_sort.c kv/response.c kv/revision.c history/author.c history/time_search.c
        history/versions.c usage.c auth/sessions_command.c
        index/build.c index/extract.c index/find.c index/update.c
        kv/cost.c kv/txn.c kv/txn_path.c kv/txn_read.c auth/users_command.c auth/users_lists.c
        control/install.c control/install_command.c control/install_context.c control/install_policy.c control/install_purges.c
        control/install_subjects.c control/install_users.c control/from_keys.c control/stamp.c control/values.c pending/pending_list.c policy/revocations.c policy/identities.c policy/identity_command.c
        auth/users_state.c erasure/erasure_command.c erasure/erasure_state.c
        erasure/due.c erasure/resolve.c erasure/legacy.c policy/hold_command.c policy/retention_edit.c erasure/grace_period.c erasure/sweep.c erasure/key_copies.c
        erasure/subject_result.c erasure/subject_command.c kv/command_values.c
        policy/dictionaries.c policy/discard.c policy/merge_action.c policy/policy_command.c policy/policy_effects.c policy/policy_state.c
        policy/purge.c policy/admission.c policy/dictionary_command.c policy/index_command.c policy/pending_command.c
        policy/purge_command.c policy/safeguards.c policy/settings_command.c policy/step.c
        auth/protected_keys.c auth/reconcile.c auth/widening.c policy/access_command.c policy/declared.c policy/emergency.c
    LINK sr_policy sr_mvcc sr_raftlog sr_proto)

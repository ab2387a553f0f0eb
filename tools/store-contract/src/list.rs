//! The list of all tests, and the macro that creates them for a back-end.

/// Creates every test of the suite for the given [`Subject`](crate::Subject), in the modules
/// `contract`, `model` and `folders`.
#[macro_export]
macro_rules! contract_tests {
    ($subject:ident) => {
        fn back_end() -> $crate::BackEnd {
            $crate::BackEnd::of::<$subject>()
        }

        mod contract {
            $crate::for_all_tests!(tests_of);
        }

        mod model {
            $crate::model_tests!();
        }

        mod folders {
            $crate::for_folder_tests!(tests_of);
        }
    };
}

/// Creates the tests of a store that caches summaries, in the module `summaries`.
#[macro_export]
macro_rules! summary_contract_tests {
    ($subject:ty) => {
        type StoreWithSummaries = $subject;

        mod summaries {
            fn back_end() -> $crate::BackEnd {
                $crate::BackEnd::of::<super::StoreWithSummaries>()
            }

            mod cache {
                $crate::for_summary_tests!(tests_of);
            }
        }
    };
}

/// Creates every test of the suite once more with encryption on, in the modules `encrypted::suite`
/// and `encrypted::folders`, and the tests of keys in `encrypted::keys`.
#[macro_export]
macro_rules! encrypted_contract_tests {
    ($subject:ident) => {
        mod encrypted {
            fn back_end() -> $crate::BackEnd {
                $crate::BackEnd::of::<$crate::Encrypted<super::$subject>>()
            }

            mod suite {
                $crate::for_all_tests!(tests_of);
                $crate::model_tests!();
            }

            mod keys {
                $crate::for_key_tests!(tests_of);
            }

            mod folders {
                $crate::for_folder_tests!(tests_of);
            }
        }
    };
}

/// The random histories for a back-end.
#[doc(hidden)]
#[macro_export]
macro_rules! model_tests {
    () => {
        $crate::tests_of!(model: [
            random_histories_agree_with_the_specification,
            random_histories_with_reopening_agree_with_the_specification,
            random_histories_with_crashes_agree_with_the_specification,
            random_histories_with_cancelled_verbs_agree_with_the_specification,
        ]);
    };
}

/// Calls a macro with the tests that need encryption.
#[doc(hidden)]
#[macro_export]
macro_rules! for_key_tests {
    ($each:ident) => {
        $crate::$each!(run, keys: [
            only_the_mail_of_a_missing_key_is_unavailable,
            no_byte_of_a_queued_message_is_read_without_its_key,
            no_message_begins_without_the_current_key,
            a_commit_that_is_repeated_after_a_rotation_gets_a_receipt,
            a_message_keeps_the_key_with_which_it_began,
            a_key_is_retired_a_day_after_it_was_current,
            a_lost_key_is_replaced_and_retired_at_once,
            the_digest_of_an_imported_body_is_encrypted,
        ]);
    };
}

/// Calls a macro with the tests that need a store that serves IMAP.
#[doc(hidden)]
#[macro_export]
macro_rules! for_folder_tests {
    ($each:ident) => {
        $crate::$each!(run, folders: [
            the_epoch_stays_after_a_retry_a_crash_and_a_restart,
            a_new_store_begins_its_epoch_at_the_first_login,
            first_logins_at_the_same_time_get_one_epoch,
            after_an_interruption_the_epoch_has_begun_or_not,
            a_store_has_served_imap_from_the_first_login_on,
            a_new_account_at_an_old_address_has_another_validity,
            a_renamed_account_keeps_its_validity_and_its_uids,
            an_opened_folder_has_the_listed_messages_in_the_order_of_their_ids,
            late_mail_with_an_old_id_gets_a_new_uid,
            a_repeated_refresh_changes_no_uid,
            a_removed_message_leaves_the_view_with_its_keywords,
            uids_stay_after_a_crash_and_a_restart,
            an_emptied_folder_gives_no_uid_again,
            an_imported_id_that_is_removed_and_stored_again_is_new_mail,
            a_refresh_after_thousands_of_changes_has_them_all,
            a_cancelled_refresh_loses_no_change,
            a_cancelled_opening_disturbs_no_other_session,
            a_crash_during_a_refresh_keeps_the_uids_that_were_shown,
            the_folder_of_a_removed_or_unknown_account_is_missing,
            a_full_store_gives_durable_uids_and_flags,
            a_message_with_a_damaged_body_stays_in_the_view,
            a_closed_store_refuses_the_verbs_of_folders,
            attributes_of_a_commit_are_durable_and_in_the_view,
            a_renumbered_message_arrives_again_with_its_attributes,
            a_repeated_commit_keeps_the_uid_and_later_flags,
            a_change_of_flags_concerns_only_its_flags_and_messages,
            the_most_flags_that_a_message_can_have_survive_a_crash,
            changes_of_other_flags_at_the_same_time_are_all_kept,
            flags_for_ids_that_are_not_listed_list_nothing,
            after_an_interruption_a_message_has_the_old_flags_or_the_new,
            each_owner_of_a_shared_message_has_their_own_flags,
            a_trashed_message_leaves_the_view_and_keeps_its_attributes,
            the_attributes_of_a_message_that_is_not_listed_are_missing,
            a_created_folder_keeps_its_mail_apart_from_the_inbox,
            a_folder_that_was_never_created_takes_no_mail,
            the_usage_of_an_account_is_that_of_all_its_folders,
            a_copy_outlives_its_original_and_the_other_way_round,
            an_interrupted_move_leaves_the_message_in_some_folder,
            each_folder_has_a_trash_of_its_own,
            the_folders_of_a_removed_account_go_with_it,
            another_node_finds_a_new_folder_with_the_same_uids,
            a_full_store_creates_folders_and_copies_rows,
            a_session_gets_the_view_of_the_last_refresh_by_any_session,
            each_kind_of_change_wakes_a_waiting_session_once,
            a_refresh_takes_the_signal_of_its_own_session_only,
            a_change_of_another_folder_wakes_no_session,
            a_session_that_refreshes_only_when_woken_gets_all_mail,
            a_session_on_another_node_gets_each_change_with_its_next_refresh,
            sessions_that_work_at_the_same_time_agree_on_all_uids,
            a_store_has_imap_data_from_the_first_login_on,
            a_uid_list_begins_no_epoch_and_gives_no_uid,
            a_uid_list_has_the_view_and_the_mail_that_arrived_later,
            adopted_uids_are_durable_and_other_mail_is_numbered_after_them,
            a_higher_uid_replaces_that_of_a_message_and_uidnext_rises_alone,
            uids_that_do_not_follow_those_of_the_folder_change_nothing,
            after_an_interruption_a_view_has_all_adopted_uids_or_none,
            a_chosen_validity_is_durable_and_concerns_one_folder,
            a_validity_that_was_chosen_in_another_epoch_does_not_hold,
            the_uid_list_of_a_removed_account_is_missing,
        ]);
    };
}

/// Calls a macro with the tests that need a store that caches summaries.
#[doc(hidden)]
#[macro_export]
macro_rules! for_summary_tests {
    ($each:ident) => {
        $crate::$each!(run, folders: [
            only_the_cached_summaries_that_are_asked_for_are_returned,
            the_summary_with_the_higher_rank_stays,
            a_summary_above_the_maximum_size_is_not_cached,
            each_owner_of_a_shared_message_has_their_own_summary,
            a_summary_leaves_with_its_message,
            a_summary_of_a_message_that_is_not_listed_is_not_cached,
        ]);
    };
}

/// Calls a macro with the tests of each module, and with the function that runs them.
#[doc(hidden)]
#[macro_export]
macro_rules! for_all_tests {
    ($each:ident) => {
        $crate::$each!(run, addresses: [
            a_removed_domain_keeps_its_address_records,
            an_unknown_address_has_no_record,
            an_address_resolves_to_its_account,
            addresses_are_compared_byte_by_byte,
            unusual_addresses_are_stored_unchanged,
            addresses_are_listed_in_the_order_of_their_local_parts,
            pages_of_addresses_have_no_gap_or_overlap,
            a_page_can_begin_after_a_name_that_does_not_exist,
            addresses_of_other_domains_are_not_listed,
            removed_addresses_do_not_shorten_a_page,
            aliases_are_listed_among_the_addresses,
            a_filter_lists_only_accounts_or_only_aliases,
            pages_of_names_have_each_account_and_alias_once,
            an_alias_resolves_to_its_targets,
            an_alias_can_be_put_again_and_changed,
            an_alias_at_an_account_is_a_conflict,
            a_removed_alias_is_not_in_use,
            removing_an_alias_that_does_not_exist_is_missing,
            removing_an_alias_at_an_account_is_missing,
            many_aliases_put_at_once_all_exist,
        ]);
        $crate::$each!(run, small_records: [
            the_last_row_of_each_record_is_read,
            an_empty_row_removes_a_record,
            records_are_listed_in_the_order_of_their_names,
            small_records_survive_a_crash,
            of_rows_put_at_the_same_time_one_is_kept,
            a_domain_is_put_changed_and_removed,
        ]);
        $crate::$each!(run, item_sets: [
            items_are_added_replaced_and_removed,
            changes_of_a_set_at_the_same_time_are_all_kept,
            a_relay_is_replaced_and_removed_alone,
            a_session_of_the_users_page_is_removed_alone,
            a_reported_day_of_tls_sessions_stays_reported,
            sets_of_items_survive_a_crash,
            clearing_the_sets_of_an_owner_leaves_those_of_others,
        ]);
        $crate::$each!(run, audit: [
            the_audit_log_lists_the_latest_record_first,
            pages_of_the_audit_log_have_each_record_once,
            a_record_without_outcome_never_replaces_one_with_an_outcome,
            the_audit_log_survives_a_crash,
        ]);
        $crate::$each!(run, seen: [
            the_last_time_of_each_key_is_found,
            what_was_seen_survives_a_restart,
            of_times_that_are_put_at_once_one_stays,
        ]);
        $crate::$each!(run, trash: [
            a_trashed_message_is_not_listed_and_survives_a_crash_whole,
            after_an_interruption_a_message_is_listed_or_in_the_trash,
            pages_of_the_trash_have_each_entry_once,
            a_purge_deletes_only_what_it_selects_and_for_good,
            each_owner_of_a_message_has_a_trash_of_their_own,
            the_trash_of_a_full_store_is_filled_and_emptied,
        ]);
        $crate::$each!(run, usages: [
            the_exact_usage_is_that_of_the_listing,
            the_exact_usage_has_all_changes_made_at_once,
            a_new_account_has_no_count,
            the_last_count_of_each_account_is_read,
            a_count_survives_a_crash,
            counts_at_the_same_time_do_not_mix,
            a_re_created_account_has_no_count,
        ]);
        $crate::$each!(run, lookup: [
            a_look_up_sees_each_change_of_an_account,
            a_look_up_by_address_follows_each_change_of_its_owner,
            a_shared_store_finds_the_referrers_of_a_target,
            a_view_lists_what_was_committed_before_its_look_up,
            a_look_up_for_a_delivery_hides_no_mail_from_a_listing,
        ]);
        $crate::$each!(run, traces: [
            a_new_store_has_no_traces,
            an_event_is_found_unchanged_by_each_of_its_keys,
            a_trace_that_is_recorded_again_is_found_once,
            pages_of_traces_have_every_event_in_order,
            only_events_of_the_time_range_are_found,
            many_traces_recorded_at_once_are_all_found,
            a_trace_with_a_thousand_recipients_is_found_by_each,
            traces_survive_an_orderly_close,
            after_a_crash_mail_is_complete_and_tracing_continues,
            expiry_keeps_younger_events,
        ]);
        $crate::$each!(run, adoption: [
            pages_of_records_have_every_address_once,
            records_of_removed_addresses_and_domains_are_listed,
            an_adopted_account_keeps_generation_profile_and_credentials,
            an_adopted_account_starts_empty_and_gets_mail,
            an_adopted_alias_is_an_alias,
            the_account_after_an_adopted_removal_has_the_next_generation,
            adopting_again_changes_nothing,
            an_overwritten_account_keeps_its_mail,
            adopting_again_updates_the_state_of_the_account,
            adopting_an_account_with_other_credentials_is_a_conflict,
            adopting_another_generation_of_an_account_is_a_conflict,
            an_adopted_account_keeps_its_id_after_a_rename,
            adopting_over_an_address_in_use_is_a_conflict,
            a_removed_generation_is_not_adopted_again,
            an_adoption_never_decreases_the_generation,
            an_adopted_account_can_be_removed,
            many_addresses_adopted_at_once_all_exist,
            a_cancelled_adoption_can_be_repeated,
            adopted_addresses_survive_a_crash,
        ]);
        $crate::$each!(run, accounts: [
            a_new_account_is_enabled_and_empty,
            a_new_account_has_the_requested_state_and_quota,
            an_account_id_depends_on_address_and_generation,
            creating_again_with_the_same_credentials_returns_the_same_account,
            creating_again_with_other_credentials_is_a_conflict,
            creating_an_account_at_an_alias_is_a_conflict,
            a_cancelled_creation_can_be_repeated,
            two_equal_creations_at_once_create_one_account,
            many_accounts_created_at_once_all_exist,
            a_re_created_address_starts_empty,
            generations_only_grow,
            a_removed_account_cannot_be_found,
            a_removed_account_has_no_messages,
            nothing_is_delivered_to_a_removed_account,
            a_message_whose_last_owner_was_removed_is_missing,
            removing_an_account_leaves_the_mail_of_other_owners,
            removing_an_account_again_is_missing,
            removing_an_address_without_an_account_is_missing,
            an_account_that_was_never_created_is_none,
            an_account_that_was_never_created_has_no_messages,
        ]);
        $crate::$each!(run, changes: [
            a_change_of_any_author_takes_effect_at_once_and_alone,
            changes_of_different_settings_at_the_same_time_all_stay,
            a_change_whose_condition_is_not_met_is_a_conflict,
            changing_what_does_not_exist_is_missing,
            a_record_that_is_put_again_has_none_of_its_changes,
            a_replaced_list_has_its_new_order,
            a_new_password_ends_sessions_and_keeps_known_app_passwords,
            an_upgraded_hash_never_undoes_a_new_password,
        ]);
        $crate::$each!(run, renaming: [
            a_renamed_account_keeps_everything_but_its_address,
            the_old_address_of_an_account_becomes_an_alias,
            renaming_an_account_again_is_harmless,
            an_account_can_be_renamed_back,
            renaming_to_an_address_in_use_is_a_conflict,
            renaming_an_address_without_an_account_is_missing,
            later_accounts_at_both_addresses_start_empty,
            a_renamed_account_can_be_removed,
            a_changed_profile_keeps_the_new_address,
            a_cancelled_rename_can_be_repeated,
        ]);
        $crate::$each!(run, delivery: [
            a_message_is_read_as_it_was_written,
            pieces_are_read_as_one_body,
            pieces_of_one_byte_are_read_as_one_body,
            empty_pieces_change_nothing,
            an_empty_message_is_read_empty,
            every_byte_value_is_stored_unchanged,
            messages_near_format_limits_are_read_complete,
            a_message_of_300_kib_is_read_complete,
            a_message_of_5_mib_is_read_complete,
            a_message_that_does_not_compress_is_read_complete,
            the_receipt_has_the_id_of_the_message,
            an_acknowledged_message_is_listed_once,
            every_owner_lists_the_message_once,
            a_thousand_owners_list_the_message,
            a_message_is_listed_by_its_owners_only,
            a_listing_is_in_the_order_of_ids,
            a_listing_can_be_repeated,
            the_same_body_delivered_twice_is_two_messages,
            the_listed_size_is_that_of_the_body_that_is_read,
            each_owner_gets_their_own_delivered_to_line,
            an_owner_without_recipient_gets_no_line,
            the_delivered_to_line_follows_the_first_line_for_any_cut,
            a_body_of_one_line_gets_its_delivered_to_line,
            a_recipient_that_needs_quotes_is_named_with_them,
            a_received_message_has_its_id_as_unique_id,
            an_imported_message_keeps_its_unique_id,
            a_message_with_an_id_of_years_ago_is_listed_first,
            owners_of_one_message_have_unique_ids_of_their_own,
            a_report_is_delivered_like_any_message,
            the_size_of_a_surrogate_is_listed_as_it_was_committed,
            a_message_without_a_surrogate_lists_none,
            nothing_is_visible_before_the_commit,
            a_dropped_writer_leaves_nothing,
            a_message_can_be_begun_again_with_the_same_id,
            a_cancelled_begin_leaves_nothing,
            a_message_whose_write_was_cancelled_cannot_be_committed,
            a_cancelled_commit_is_listed_for_all_or_for_none,
            without_a_queue_remote_recipients_are_refused,
            messages_that_are_written_alternately_do_not_mix,
        ]);
        $crate::$each!(run, retry: [
            a_repeated_commit_changes_nothing,
            a_repeated_commit_with_another_owner_duplicates_nothing,
            a_repeated_commit_may_have_other_pieces,
            a_commit_of_another_body_is_a_conflict,
            a_repeated_commit_does_not_restore_a_removed_message,
            a_commit_can_be_repeated_after_reopening,
            a_cancelled_commit_can_be_repeated,
            two_commits_of_one_message_at_once_list_it_once,
            repetitions_do_not_disturb_the_first_body,
        ]);
        $crate::$each!(run, reading: [
            opening_a_message_that_does_not_exist_is_missing,
            opening_a_message_of_another_account_is_missing,
            opening_a_removed_message_is_missing,
            pieces_are_at_most_256_kib,
            a_reader_returns_none_at_the_end_and_after_it,
            an_open_reader_continues_after_the_message_is_removed,
            an_open_reader_continues_after_the_account_is_removed,
            many_readers_of_one_message_at_once_all_get_it,
            a_slow_reader_is_not_disturbed_by_deliveries,
            cancelled_reading_is_harmless,
            a_damaged_body_is_corrupt_and_never_returned,
            a_damaged_message_is_listed_and_can_be_removed,
        ]);
        $crate::$each!(run, removal: [
            a_removed_message_is_neither_listed_nor_readable,
            the_receipt_has_the_number_of_requested_removals,
            removing_some_leaves_the_others_in_order,
            a_removal_leaves_the_message_to_other_owners,
            a_removal_does_not_affect_other_accounts,
            removing_unlisted_messages_is_no_error,
            removing_nothing_removes_nothing,
            an_id_may_occur_twice_in_a_removal,
            removing_again_is_harmless,
            removing_from_an_account_that_does_not_exist_is_no_error,
            many_messages_are_removed_at_once,
            two_removers_at_once_both_get_a_receipt,
            all_owners_may_remove_at_once,
            a_cancelled_removal_can_be_repeated,
        ]);
        $crate::$each!(run, closing: [
            a_new_store_is_empty,
            a_new_store_is_healthy,
            a_restarted_store_knows_the_time_of_its_newest_message,
            a_healthy_store_is_not_poisoned,
            a_closed_store_refuses_the_verbs_of_accounts,
            a_closed_store_refuses_the_verbs_of_small_records,
            a_closed_store_refuses_the_verbs_of_maildrops,
            a_closed_store_refuses_the_verbs_of_traces,
            a_writer_of_a_closed_store_is_refused,
            closing_twice_is_harmless,
            a_cancelled_close_still_closes_the_store,
            a_closing_store_answers_all_callers,
            a_reopened_store_has_all_data,
            after_a_crash_all_acknowledged_data_exists,
            a_store_can_be_reopened_again_and_again,
            generations_still_grow_after_reopening,
            removed_mail_stays_removed_after_reopening_and_a_crash,
            a_store_closes_while_a_reader_is_open,
        ]);
        $crate::$each!(run, crash: [
            a_crash_while_a_message_is_received_leaves_nothing,
            a_retry_completes_what_a_crash_has_left_for_several_owners,
            a_commit_is_repeated_after_a_crash,
            a_crash_during_a_removal_leaves_the_rest_complete,
            a_crash_during_account_creation_leaves_all_or_nothing,
            a_crash_does_not_restore_a_removed_account,
            a_crash_during_many_deliveries_keeps_every_acknowledged_message,
        ]);
        $crate::$each!(run_with_queue, queue: [
            each_part_of_a_message_is_queued,
            a_message_for_other_servers_needs_no_mailbox,
            a_message_is_listed_and_queued_in_one_step,
            a_crash_during_a_commit_lists_and_queues_it_or_neither,
            a_repeated_commit_does_not_queue_it_again,
            a_removed_mailbox_copy_leaves_the_queued_body,
            a_completed_message_leaves_the_mailbox_copy,
            the_last_completed_entry_releases_the_body,
            entries_are_listed_in_the_order_of_their_times,
            only_entries_of_the_time_range_are_listed,
            pages_of_the_queue_have_every_entry_once,
            a_queued_message_is_read_as_it_is_sent,
            a_reader_continues_after_the_last_entry_is_completed,
            opening_a_message_that_is_not_queued_is_missing,
            a_damaged_queued_body_is_corrupt,
            an_attempt_changes_the_recipients_that_were_tried,
            results_of_completed_recipients_are_ignored,
            an_attempt_that_is_recorded_again_changes_nothing,
            an_attempt_of_a_completed_entry_changes_nothing,
            the_first_and_the_last_attempts_are_kept,
            changes_of_entries_survive_a_crash,
            a_crash_during_a_record_leaves_all_of_it_or_nothing,
            a_cancelled_completion_can_be_repeated,
            entries_that_are_completed_at_once_release_the_body,
            postponing_changes_only_the_time_and_the_hint,
            a_held_or_cancelled_entry_is_listed_at_its_new_time,
            an_attempt_does_not_change_when_a_cancelled_entry_is_due,
            controlling_a_completed_entry_is_missing,
            the_queue_works_while_the_store_is_full,
            a_closed_store_refuses_the_verbs_of_the_queue,
            the_only_process_is_not_fenced,
        ]);
        $crate::$each!(run, room: [
            a_full_store_refuses_messages,
            a_full_store_reports_that_it_is_full,
            a_full_store_is_not_poisoned,
            reading_works_while_the_store_is_full,
            owners_can_log_in_while_the_store_is_full,
            removal_works_while_the_store_is_full,
            a_full_store_accepts_mail_again_when_there_is_room,
            a_message_is_stored_or_refused_if_the_store_becomes_full_meanwhile,
            a_full_store_keeps_its_messages,
        ]);
        $crate::$each!(run, concurrency: [
            many_messages_to_one_account_at_once_are_all_listed,
            many_messages_to_many_accounts_at_once_are_all_listed,
            large_messages_delivered_at_once_are_read_complete,
            a_listing_during_deliveries_has_all_that_was_acknowledged,
            messages_listed_during_deliveries_can_be_read,
            deliveries_and_removals_at_once_leave_exactly_the_rest,
            during_removals_readers_get_complete_messages_or_missing,
            twenty_thousand_messages_are_listed_in_order,
        ]);
    };
}

/// The tests of one module for a back-end; use [`contract_tests`](crate::contract_tests).
#[doc(hidden)]
#[macro_export]
macro_rules! tests_of {
    ($run:ident, $module:ident: $tests:tt) => {
        $crate::tests_of!(compiled: $tests);
    };
    ($module:ident: [$($test:ident,)*]) => {
        $(
            #[test]
            fn $test() {
                $crate::$module::$test(super::back_end());
            }
        )*
    };
}

/// The functions in [`compiled`] for the tests of one module.
#[doc(hidden)]
#[macro_export]
macro_rules! functions_of {
    ($run:ident, $module:ident: [$($test:ident,)*]) => {
        $(
            pub fn $test(back_end: $crate::BackEnd) {
                $crate::fixture::$run(back_end, |fixture| {
                    Box::pin($crate::$module::$test(fixture))
                });
            }
        )*
    };
}

/// A plain function for each test. An `async fn` would be compiled by each crate that calls it.
#[doc(hidden)]
pub mod compiled {
    for_all_tests!(functions_of);
    for_key_tests!(functions_of);
    for_folder_tests!(functions_of);
    for_summary_tests!(functions_of);
}

#[cfg(test)]
mod tests {
    /// A test that is written but not listed would never run.
    #[test]
    fn every_test_is_listed_once() {
        let list = include_str!("list.rs");
        for source in [
            include_str!("addresses.rs"),
            include_str!("accounts.rs"),
            include_str!("delivery.rs"),
            include_str!("retry.rs"),
            include_str!("reading.rs"),
            include_str!("removal.rs"),
            include_str!("renaming.rs"),
            include_str!("closing.rs"),
            include_str!("crash.rs"),
            include_str!("room.rs"),
            include_str!("concurrency.rs"),
            include_str!("model.rs"),
            include_str!("adoption.rs"),
            include_str!("seen.rs"),
            include_str!("trash.rs"),
            include_str!("usages.rs"),
            include_str!("lookup.rs"),
            include_str!("small_records.rs"),
            include_str!("item_sets.rs"),
            include_str!("changes.rs"),
            include_str!("audit.rs"),
            include_str!("traces.rs"),
            include_str!("queue.rs"),
            include_str!("keys.rs"),
            include_str!("folders/epoch.rs"),
            include_str!("folders/flags.rs"),
            include_str!("folders/refresh.rs"),
            include_str!("folders/sessions.rs"),
            include_str!("folders/summaries.rs"),
        ] {
            let tests = source.lines().filter_map(|line| {
                let name = line.strip_prefix("pub ")?.trim_start_matches("async ");
                name.strip_prefix("fn ")?.split('(').next()
            });
            for test in tests {
                let line = format!(" {test},\n");
                assert_eq!(list.matches(&line).count(), 1, "{test}");
            }
        }
    }
}

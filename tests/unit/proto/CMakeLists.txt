# unit tests of proto
strongroom_test(batch test_batch.c sr_proto)
strongroom_test(message test_message.c sr_proto)
strongroom_test(validate test_validate.c sr_proto)
strongroom_test(command test_command.c sr_proto)
strongroom_test(member test_member.c sr_proto)
strongroom_test(json test_json.c sr_proto)
strongroom_test(put_command test_put_command.c sr_proto)
strongroom_test(budgets test_budgets.c sr_proto)

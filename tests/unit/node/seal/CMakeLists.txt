if(NOT STRONGROOM_SANITIZE)
    strongroom_test(wipe test_wipe.c sr_wipe LABELS unsanitized)
endif()

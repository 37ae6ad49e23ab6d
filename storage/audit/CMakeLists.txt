strongroom_library(sr_audit
    SOURCES block.c describe.c export.c index.c key_list.c segment_index.c checkpoint.c verify.c
        cancellation.c coverage.c detail.c entry_json.c event.c operations.c query.c scope.c
    LINK sr_encryption sr_proto)

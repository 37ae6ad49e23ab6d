strongroom_library(sr_erasure
    SOURCES certificate.c hidden_set.c subject_cipher.c subject_index.c subject_pages.c subject_table.c subject_undo.c
    LINK sr_encryption sr_proto)

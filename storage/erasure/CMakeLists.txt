strongroom_library(sr_erasure
    SOURCES subject_cipher.c subject_table.c
    LINK sr_encryption)

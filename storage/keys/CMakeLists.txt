strongroom_library(sr_keys
    SOURCES archive_key.c curves.c evp.c fingerprint.c hkdf.c kek.c keyring.c keyring_keys.c name_cipher.c name_cipher_evp.c
        name_cipher_native.c recovery_key.c seal.c signed.c siphash.c subject_cipher.c
        subject_index.c subject_table.c succession.c
    LINK sr_base sr_proto PkgConfig::openssl)

strongroom_library(sr_encryption
    SOURCES archive_key.c curves.c evp.c fingerprint.c hkdf.c master_key.c keyring.c repair_key.c name_cipher.c
        block_cipher.c recovery_key.c aead.c algorithms.c mlkem.c signed.c rotation_chain.c
    LINK sr_base sr_proto PkgConfig::openssl)

# The wiper destroys the loader's memory, so all symbols must be bound before.
strongroom_library(sr_wipe SOURCES wipe.c LINK sr_base)
target_link_options(sr_wipe INTERFACE LINKER:-z,now)
strongroom_library(sr_seal SOURCES notifier.c seal.c sealed.c LINK sr_wipe sr_admin sr_cluster)

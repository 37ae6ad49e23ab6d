# Bytes at rest, here or elsewhere. What is here opens, reads, writes and closes synchronously; it
# knows nothing of libuv or raft. Each folder stands on those above it.
add_subdirectory(encryption)
add_subdirectory(erasure)
add_subdirectory(raftlog)
add_subdirectory(audit)
add_subdirectory(sort)
add_subdirectory(mvcc)
add_subdirectory(policy)
add_subdirectory(state)
add_subdirectory(snapshot)
add_subdirectory(target)
add_subdirectory(backup)
add_subdirectory(etcd)

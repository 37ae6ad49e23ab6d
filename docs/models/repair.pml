/* SPDX-License-Identifier: Apache-2.0
 *
 * Automatic repairs in a cluster of three voters (decision 0366; node/cluster/repair/rules.h).
 *
 * Two members fail, at any time. Each either loses its disk, or keeps a usable log, as a diverged
 * member does. Its node stops and requests a repair. The leader commits the new ID, and replies.
 * The node then sets its data aside, and starts empty. The leader adjusts the Raft configuration
 * one voter at a time. A node that has its log may resume instead of waiting for the reply, and
 * data that was set aside may return and run beside its successor.
 *
 * Any step can be delayed forever, which covers crashes, partitions, and lost replies. An election
 * is one step, and has a new term; rollback.pml covers the votes. Each entry also stands for a
 * write. Entries are numbered in the order of their creation, and all sets are bit masks.
 */

#ifndef MAX_ENTRIES
#define MAX_ENTRIES 6 /* at most 8; a complete repair takes 3 */
#endif
#ifndef MAX_ELECTIONS
#define MAX_ELECTIONS 1
#endif
#define IDS 5 /* three founders, and a successor for each failure */

#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define COUNT(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))
#define IS_QUORUM(set, of) (2 * COUNT((set) & (of)) > COUNT(of))

/* The disk of each ID. The last three follow from its log. */
byte term[IDS], entries[IDS], last_term[IDS], members[IDS], voters[IDS];
byte acks[IDS];      /* of a leader's last entry; 0: the ID does not lead */
byte successor[IDS]; /* 0: the ID has never requested a repair */
byte awaited[IDS];   /* the entries whose commit grants its current request */
byte running = 7, requesting, wiped, admitted; /* sets of IDs */
byte committed, entry_count, elections, failures;
bool has_plain_write;    /* at most one entry is only a write, which keeps the search small */
bool has_double_failure; /* a disk was lost while another empty node was waiting */
hidden byte i, stored;

#define ALL 31 /* as acks: the last entry is committed */
#define MAY_APPEND(id) (acks[id] != 0 && !has_plain_write && entry_count < MAX_ENTRIES)
#define MAY_CHANGE(id) (acks[id] == ALL && entry_count < MAX_ENTRIES)
#define WOULD_VOTE(id, candidate) (HAS(running, id) && (last_term[candidate] > last_term[id] || \
    (last_term[candidate] == last_term[id] && entries[candidate] >= entries[id])))

/* ---- The rules ---- */

#ifdef RULE_ANY_VOTER_IS_SPARE
#define CAN_SPARE(leader, id) true
#else
#define CAN_SPARE(leader, id) \
    ((voters[leader] & ~members[leader]) == 0 && IS_QUORUM(~BIT(id), voters[leader]))
#endif

#if defined(RULE_DISCARD_FIRST)
#define HAS_REPLY(id, leader) (!HAS(wiped, id))
#elif defined(RULE_REPLY_BEFORE_COMMIT)
#define HAS_REPLY(id, leader) (awaited[id] != 0)
#elif defined(RULE_KEEP_NONCE)
#define HAS_REPLY(id, leader) (acks[leader] == ALL && HAS(members[leader], successor[id]))
#else
#define HAS_REPLY(id, leader) ((awaited[id] & committed) != 0)
#endif

/* ---- Raft ---- */

/* A node has a new nonce for each stop, so only an entry from that stop can admit it. If it has
 * resumed since its repair, a later entry stands for the second repair that it then needs. */
inline append(leader) {
    entries[leader] = entries[leader] | BIT(entry_count);
    last_term[leader] = term[leader];
    acks[leader] = BIT(leader);
    for (i : 0 .. IDS - 1) {
        if
        :: HAS(requesting, i) && HAS(members[leader], successor[i]) ->
            awaited[i] = awaited[i] | BIT(entry_count)
        :: else
        fi
    }
    entry_count++;
    assert(COUNT(voters[leader]) >= 2) /* no write depends on a single disk */
}

inline replicate(leader, id) {
    term[id] = term[leader];
    entries[id] = entries[leader];
    last_term[id] = last_term[leader];
    members[id] = members[leader];
    voters[id] = voters[leader];
    acks[id] = 0;
    acks[leader] = acks[leader] | BIT(id);
    if
    :: IS_QUORUM(acks[leader], voters[leader]) ->
        committed = committed | entries[leader];
        acks[leader] = ALL
    :: else
    fi
}

inline elect(candidate, id) {
    elections++;
    term[candidate] = elections;
    term[id] = elections;
    acks[id] = 0;
    append(candidate)
}

/* ---- Repairs ---- */

inline request_repair(id) {
    running = running & ~BIT(id);
    requesting = requesting | BIT(id);
    acks[id] = 0
}

inline fail(id) {
    successor[id] = 3 + failures;
    failures++;
    request_repair(id)
}

inline wipe(id) {
    has_double_failure = (wiped & requesting) != 0;
    wiped = wiped | BIT(id);
    term[id] = 0; entries[id] = 0; last_term[id] = 0; members[id] = 0; voters[id] = 0
}

inline start_as(old_id, new_id) {
    requesting = requesting & ~BIT(old_id);
    awaited[old_id] = 0;
    running = running | BIT(new_id)
}

/* ---- Properties ---- */

inline check() {
    stored = 0;
    for (i : 0 .. IDS - 1) {
        /* The latest leader has every acknowledged write, however many disks are lost. */
        assert(acks[i] == 0 || term[i] < elections || (committed & ~entries[i]) == 0);
        stored = stored | (HAS(running | requesting, i) -> entries[i] : 0);
#ifdef RULE_NEVER_TWO_REPAIRS
        /* This must fail, or the bounds are too small for two complete repairs. */
        assert(!(acks[i] == ALL && HAS(voters[i], 3) && HAS(voters[i], 4)))
#endif
    }
    /* If disks fail in turn, each such write is on a disk that is in use. */
    assert(has_double_failure || (committed & ~stored) == 0)
}

/* ---- Steps ---- */

/* By symmetry, ID 0 fails first, and ID 2 never does. */
#define MAY_FAIL(id) (HAS(running, id) && \
    ((failures == 0 && id == 0) || (failures == 1 && (id == 1 || id == 3))))

#ifdef RULE_KEEP_ID
#define MAY_RESUME(id) true
#else
#define MAY_RESUME(id) (!HAS(wiped, id))
#endif

#ifdef RULE_SWAP_VOTERS
#define ADDED_WITH_REMOVAL(id) BIT(successor[id])
#else
#define ADDED_WITH_REMOVAL(id) 0
#endif

/* The steps of one ID on its own. */
proctype node(byte id) {
end:
    do
    :: d_step { MAY_APPEND(id) -> has_plain_write = true; append(id) }
    :: d_step { MAY_FAIL(id) -> fail(id) }
    :: d_step { MAY_FAIL(id) -> wipe(id); fail(id); check() }
    /* It resumes without a reply, or its old data returns after the repair. */
    :: d_step { successor[id] != 0 && !HAS(running, id) && MAY_RESUME(id) -> start_as(id, id) }
    :: d_step { successor[id] != 0 && HAS(running & ~admitted, id) -> request_repair(id) }
    od
}

/* The steps between a leader or candidate and another ID. */
proctype pair(byte leader; byte id) {
end:
    do
    :: d_step {
        acks[leader] != 0 && HAS(running & (members[leader] | voters[leader]), id) &&
        term[id] <= term[leader] && entries[id] != entries[leader] ->
        replicate(leader, id); check()
    }
    :: d_step {
        elections < MAX_ELECTIONS && entry_count < MAX_ENTRIES && HAS(running, leader) &&
        IS_QUORUM(BIT(leader) | BIT(id), voters[leader]) && WOULD_VOTE(id, leader) ->
        elect(leader, id); check()
    }
    /* A request can arrive at any time after it was sent. */
    :: d_step {
        MAY_CHANGE(leader) && successor[id] != 0 && HAS(members[leader], id) &&
        CAN_SPARE(leader, id) ->
        members[leader] = members[leader] & ~BIT(id) | BIT(successor[id]);
        append(leader)
    }
    :: d_step {
        HAS(requesting, id) && HAS_REPLY(id, leader) ->
        admitted = admitted | BIT(id);
        start_as(id, successor[id]); check()
    }
    :: d_step {
        MAY_CHANGE(leader) && HAS(voters[leader] & ~members[leader], id) ->
        voters[leader] = voters[leader] & ~BIT(id) | ADDED_WITH_REMOVAL(id);
        append(leader)
    }
    /* The old voter leaves first, so two votes are always a quorum. */
    :: d_step {
        MAY_CHANGE(leader) && HAS(members[leader] & ~voters[leader], id) &&
        COUNT(voters[leader]) == 2 && entries[id] == entries[leader] ->
        voters[leader] = voters[leader] | BIT(id);
        append(leader)
    }
    od
}

init {
    byte id, distance;
    atomic {
        for (id : 0 .. IDS - 1) {
            members[id] = (id < 3 -> 7 : 0);
            voters[id] = members[id];
            run node(id);
            for (distance : 1 .. IDS - 1) {
                run pair(id, (id + distance) % IDS)
            }
        }
        select (id : 0 .. 2);
        acks[id] = ALL;
        id = 0
    }
}

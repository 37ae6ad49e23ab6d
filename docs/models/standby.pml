/* SPDX-License-Identifier: Apache-2.0
 *
 * A standby whose voters are all rolled back (decision 0141; node/consensus/core/log_conflict.c).
 * rollback.pml shows that the voters otherwise act as one log, so they are one node here. Unlike
 * there, a message has only the entry after the one that the logs must share.
 */

#define MAX_TERM 3
#define MAX_LOG 4

typedef Node {
    byte term;
    byte length;
    byte terms[MAX_LOG + 1]; /* of the entries, from 1 */
    byte runs[MAX_LOG + 1];  /* of their leaders; entries with the same index and run are equal */
}

Node voters, copy, standby;
byte leader_run; /* differs for each election */
bool has_leader;
byte compacted;  /* the standby knows no term before this entry */
bool is_rolled_back, has_exited;
bool remembers;  /* the standby has not restarted since the rollback */
byte prev, i;

inline assign(target, source) {
    target.term = source.term;
    target.length = source.length;
    for (i : 1 .. MAX_LOG) {
        target.terms[i] = source.terms[i];
        target.runs[i] = source.runs[i]
    }
}

#if defined(RULE_TERMS_SUFFICE)
#define COMPARES_RUNS false
#elif defined(RULE_EVIDENCE_IN_MEMORY)
#define COMPARES_RUNS remembers
#else
#define COMPARES_RUNS true
#endif

inline detect_conflict(index) {
    has_exited = has_exited ||
        (index >= compacted && index <= standby.length && standby.terms[index] != voters.terms[index]) ||
        (index < compacted && voters.terms[index] > standby.terms[compacted]);
    for (i : compacted .. standby.length) {
        has_exited = has_exited || (COMPARES_RUNS && standby.terms[i] == voters.terms[index] &&
                                    standby.runs[i] != voters.runs[index])
    }
}

inline receive() {
    detect_conflict(prev);
    detect_conflict(prev + 1);
    assert(!has_exited || is_rolled_back); /* no false alarm */
    standby.term = voters.term;
    if
    :: !has_exited && prev == standby.length ->
        standby.length++;
        standby.terms[prev + 1] = voters.terms[prev + 1];
        standby.runs[prev + 1] = voters.runs[prev + 1];
        for (i : 1 .. standby.length) {
            assert(standby.runs[i] == voters.runs[i]) /* two histories never mix */
        }
    :: else
    fi
}

active proctype cluster() {
end:
    do
    :: atomic {
        !has_exited;
        if
        :: voters.term < MAX_TERM -> voters.term++; leader_run++; has_leader = true
        :: has_leader && voters.length < MAX_LOG ->
            voters.length++;
            voters.terms[voters.length] = voters.term;
            voters.runs[voters.length] = leader_run
        :: has_leader && voters.term >= standby.term && voters.length > 0 ->
            select (prev : 0 .. voters.length - 1);
            receive()
        :: !is_rolled_back -> assign(copy, voters)
        :: !is_rolled_back ->
            assign(voters, copy);
            is_rolled_back = true; remembers = true; has_leader = false
        :: compacted < standby.length -> compacted++
        :: remembers = false
        fi;
        prev = 0; i = 0
    }
    od
}

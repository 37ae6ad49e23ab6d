/* SPDX-License-Identifier: Apache-2.0
 *
 * Raft with the rollback check of decision 0025 (node/consensus/core/rollback.c).
 * README.md lists the properties and the abstractions.
 */

/* ---- Bounds ---- */

#ifndef NODES
#define NODES 3
#endif
#ifndef MAX_TERM
#define MAX_TERM 3 /* at most 7 */
#endif
#ifndef MAX_LOG
#define MAX_LOG 2 /* entries; at most 4 */
#endif
#ifndef MAX_RESTARTS
#define MAX_RESTARTS 1 /* besides the one that follows the rollback */
#endif
#ifndef MAX_DELAYED
#define MAX_DELAYED 1 /* messages that wait in links at one time */
#endif

/* Which starts run the check. The others behave as if their timeout expired at once. */
#ifdef CHECK_EVERY_START
#define RUNS_CHECK(node) true
#define CHECKING NODES
#else
#define RUNS_CHECK(node) (node == VICTIM && is_rolled_back)
#define CHECKING 1
#endif

#define VICTIM 0 /* the node whose disk is rolled back */
#define NONE NODES
#define QUORUM (NODES / 2 + 1)
#define EVERYONE ((1 << NODES) - 1)
#define BIT(n) (1 << (n))
#define HAS(set, n) (((set) >> (n)) & 1)
#define COUNT(s) (HAS(s, 0) + HAS(s, 1) + HAS(s, 2) + HAS(s, 3) + HAS(s, 4))

/* A log is a number with three bits for the term of each entry, the first entry lowest. */
#define LENGTH(l) (((l) > 0) + ((l) > 7) + ((l) > 63) + ((l) > 511))
#define PREFIX(l, count) ((l) & ((1 << 3 * (count)) - 1))
#define ENTRY(l, index) (((l) << 3 >> 3 * (index)) & 7)
#define STARTS_WITH(l, prefix) (PREFIX(l, LENGTH(prefix)) == (prefix))
/* Orders logs by how up to date they are (Raft thesis, section 3.6.1). */
#define POSITION(l) (8 * ENTRY(l, LENGTH(l)) + LENGTH(l))

/* ---- State ---- */

mtype = { FOLLOWER, CANDIDATE, LEADER };
mtype = { VOTE_REQUEST, VOTE, APPEND, ACK, TIMEOUT_NOW, QUERY, REPORT };

typedef Disk {
    byte term;
    byte vote = NONE;
    short log;
    byte finding;             /* after a detected rollback: the position that the node must reach */
    byte finding_from = NONE; /* the node that reported that position */
}

typedef Memory {
    mtype role = FOLLOWER;
    short log;         /* on a leader, it can be longer than the log on disk */
    byte votes;        /* of a candidate: a set of nodes */
    byte match[NODES]; /* of a leader */
    byte start;        /* differs for each start that a check can observe */
    byte known[NODES]; /* the start of each node, as last reported */
    byte unheard;      /* the nodes that have not reported in this round */
    bool is_checking, has_timed_out;
    byte floor;        /* the best position that was reported in this round */
}

Disk disk[NODES];
Memory memory[NODES];
chan link[NODES * NODES] = [MAX_DELAYED + 1] of { mtype, byte, short, byte };
#define LINK(from, to) link[(from) * NODES + (to)]

/* The environment. */
Disk copy;
bool is_rolled_back;
byte restarts, delayed;

/* History, which only the properties read. */
short committed;       /* the entries that may have been acknowledged to a client */
short committed_in;    /* for each of them, the term of the leader that committed it */
byte terms_with_leader;
bool has_timed_out;    /* the victim, after its rollback */
short protected;       /* the committed entries of the node that detected the rollback */

/* The message in transit, and scratch variables. All are zero between steps. */
mtype kind;
byte from, to, term, start;
short value;
byte n, p, i, count;

/* ---- Properties ---- */

inline check_election(node) {
    if
    :: !has_timed_out ->
        assert(!HAS(terms_with_leader, disk[node].term)); /* one leader in a term */
        for (i : 1 .. LENGTH(committed)) { /* leader completeness */
            assert(ENTRY(committed_in, i) > disk[node].term ||
                   ENTRY(memory[node].log, i) == ENTRY(committed, i))
        }
    :: else -> /* a detected rollback loses nothing that the detecting node had */
        assert(STARTS_WITH(memory[node].log, protected) ||
               ENTRY(committed_in, LENGTH(protected)) > disk[node].term)
    fi;
    terms_with_leader = terms_with_leader | BIT(disk[node].term)
}

inline check_commit(node, length) {
    if
    :: STARTS_WITH(committed, PREFIX(memory[node].log, length))
    :: else ->
        assert(has_timed_out || STARTS_WITH(memory[node].log, committed)); /* no entry is replaced */
        for (i : LENGTH(committed) + 1 .. length) {
            committed = committed | (ENTRY(memory[node].log, i) << 3 * (i - 1));
            committed_in = committed_in | (disk[node].term << 3 * (i - 1))
        }
    fi
}

/* ---- The rollback check ---- */

#if defined(RULE_ROLLED_BACK_NEVER_VOTES)
#define IS_BARRED(node) (disk[node].finding > 0)
#elif defined(RULE_EMPTY_LOG_NEVER_VOTES)
#define IS_BARRED(node) (restarts > 0 && memory[node].log == 0 && terms_with_leader != 0)
#else
#define IS_BARRED(node) false
#endif

#if defined(RULE_QUORUM_SUFFICES)
#define MAY_SKIP (NODES / 2 - 1)
#else
#define MAY_SKIP 0
#endif
#define IS_WAITING(node) (COUNT(memory[node].unheard) > MAY_SKIP && !memory[node].has_timed_out)

#define MAY_ELECT(node, position) (!IS_WAITING(node) && !IS_BARRED(node) && \
    (position) >= memory[node].floor && (position) >= disk[node].finding)

inline end_check(node) {
    memory[node].is_checking = false;
    memory[node].has_timed_out = false;
    memory[node].unheard = 0;
    memory[node].floor = 0;
    for (i : 0 .. NODES - 1) {
        memory[node].known[i] = 0
    }
}

inline advance_check(node) {
    if
    :: disk[node].finding <= POSITION(disk[node].log) ->
        disk[node].finding = 0;
        disk[node].finding_from = NONE
    :: else
    fi;
    if
    :: !IS_WAITING(node) && memory[node].floor <= POSITION(disk[node].log) -> end_check(node)
    :: else
    fi
}

/* The node may have voted in any term that another node has reached. */
inline abstain() {
    observe_term();
    disk[to].vote = (term == disk[to].term && disk[to].vote == NONE -> to : disk[to].vote)
}

/* Stands for a new round number: requests and reports of the previous round are ignored. */
inline begin_round(node) {
    memory[node].is_checking = true;
    memory[node].unheard = EVERYONE & ~BIT(node);
    memory[node].floor = 0;
    for (i : 0 .. NODES - 1) {
        do
        :: LINK(node, i) ?? [QUERY, _, _, _] -> LINK(node, i) ?? QUERY, _, _, _; delayed--
        :: LINK(i, node) ?? [REPORT, _, _, _] -> LINK(i, node) ?? REPORT, _, _, _; delayed--
        :: else -> break
        od
    }
    skip
}

#ifdef RULE_ONE_ROUND
#define IS_NEW_START false
#else
#define IS_NEW_START (memory[to].is_checking && start != memory[to].known[from])
#endif
#define IS_AWAITED (!IS_NEW_START && HAS(memory[to].unheard, from))

inline on_new_start() {
    memory[to].known[from] = start;
    if
    :: memory[to].has_timed_out -> memory[to].unheard = memory[to].unheard | BIT(from)
    :: else -> begin_round(to)
    fi
}

inline on_report() {
    memory[to].unheard = memory[to].unheard & ~BIT(from);
    memory[to].floor = (value > memory[to].floor -> value : memory[to].floor);
    disk[to].finding = (disk[to].finding_from == from -> value : disk[to].finding);
#ifndef RULE_KEEP_TERM
    abstain();
#endif
}

/* The sender remembers more than the victim has. Whether it does is left open. */
#define MAY_DETECT (to == VICTIM && is_rolled_back && !has_timed_out && protected == 0 && \
                    disk[to].finding == 0)

inline detect() {
    disk[to].finding = value;
    disk[to].finding_from = from;
    for (i : 1 .. LENGTH(committed)) {
        if
        :: STARTS_WITH(disk[from].log, PREFIX(committed, i)) &&
           POSITION(PREFIX(committed, i)) <= value -> protected = PREFIX(committed, i)
        :: else
        fi
    }
}

/* No property holds after this timeout, so the search does not continue there. */
#define VOIDS_PROPERTIES(node) (node == VICTIM && is_rolled_back && protected == 0)

inline time_out(node) {
    memory[node].floor = (IS_WAITING(node) -> memory[node].floor : 0);
    memory[node].has_timed_out = true;
    has_timed_out = has_timed_out || (node == VICTIM && is_rolled_back)
}

/* Liveness, as a property of each state. Timeouts end every other restriction, so without @absent
 * a quorum can still vote for the best log, unless a finding names the absent node. */
inline check_electable(absent) {
    count = 0;
    for (i : 0 .. NODES - 1) {
        count = count + (i != absent && (!IS_BARRED(i) || disk[i].finding_from == absent))
    }
    assert(count >= QUORUM)
}

/* ---- Raft ---- */

inline send(new_kind, sender, receiver, new_value) {
    i = sender; /* the arguments may name the fields of the previous message */
    to = receiver;
    from = i;
    kind = new_kind;
    value = new_value;
    term = disk[from].term
}

inline step_down(node) {
    memory[node].role = FOLLOWER;
    memory[node].votes = 0;
    for (i : 0 .. NODES - 1) {
        memory[node].match[i] = 0
    }
}

inline observe_term() {
    if
    :: term > disk[to].term ->
        disk[to].term = term;
        disk[to].vote = NONE;
        step_down(to)
    :: else
    fi
}

inline campaign(node) {
    if
    :: disk[node].term < MAX_TERM && memory[node].role != LEADER &&
       memory[node].log == disk[node].log && MAY_ELECT(node, POSITION(disk[node].log)) ->
        disk[node].term++;
        disk[node].vote = node;
        memory[node].role = CANDIDATE;
        memory[node].votes = BIT(node)
    :: else
    fi
}

/* As in libraft, a quorum of followers commits an entry before the leader has written it. */
inline advance_commit(node) {
    for (p : 1 .. LENGTH(memory[node].log)) {
        count = (LENGTH(disk[node].log) >= p);
        for (i : 0 .. NODES - 1) {
            count = count + (memory[node].match[i] >= p)
        }
        if
        :: count >= QUORUM && ENTRY(memory[node].log, p) == disk[node].term -> check_commit(node, p)
        :: else
        fi
    }
}

inline on_vote_request() {
    if
    :: MAY_ELECT(to, value) -> observe_term()
    :: else
    fi;
    if
    :: MAY_ELECT(to, value) && term == disk[to].term && value >= POSITION(memory[to].log) &&
       (disk[to].vote == NONE || disk[to].vote == from) ->
        disk[to].vote = from;
        send(VOTE, to, from, 0)
    :: else -> kind = 0
    fi
}

inline on_vote() {
    if
    :: memory[to].role == CANDIDATE && term == disk[to].term ->
        memory[to].votes = memory[to].votes | BIT(from)
    :: else
    fi;
    if
    :: COUNT(memory[to].votes) >= QUORUM ->
        memory[to].role = LEADER;
        memory[to].votes = 0;
        check_election(to)
    :: else
    fi
}

inline on_append() {
    if
    :: !IS_WAITING(to) && term >= disk[to].term ->
        observe_term();
        step_down(to);
        memory[to].log = (STARTS_WITH(memory[to].log, value) -> memory[to].log : value);
        disk[to].log = memory[to].log;
#ifdef RULE_LEADER_ENDS_CHECK
        memory[to].floor = 0;
#endif
        send(ACK, to, from, LENGTH(value))
    :: else -> kind = 0
    fi
}

inline on_ack() {
    if
    :: memory[to].role == LEADER && term == disk[to].term && value > memory[to].match[from] ->
        memory[to].match[from] = value;
        advance_commit(to)
    :: else
    fi
}

/* Handles the message in transit, and replaces it with the response, if there is one. */
inline receive() {
    if
    :: d_step { kind == VOTE_REQUEST -> on_vote_request(); skip }
    :: d_step { kind == VOTE -> on_vote(); kind = 0 }
    :: d_step { kind == APPEND -> on_append(); skip }
    :: d_step { kind == ACK -> on_ack(); kind = 0 }
    :: d_step { kind == TIMEOUT_NOW -> campaign(to); kind = 0 }
    :: d_step { kind == QUERY ->
                send(REPORT, to, from, POSITION(memory[from].log)); start = memory[from].start }
    :: d_step { kind == REPORT && IS_NEW_START -> on_new_start(); kind = 0 }
    :: d_step { kind == REPORT && !IS_NEW_START && !IS_AWAITED -> kind = 0 }
    :: d_step { kind == REPORT && IS_AWAITED -> on_report(); kind = 0 }
    :: d_step { kind == REPORT && IS_AWAITED && MAY_DETECT -> detect(); on_report(); kind = 0 }
#ifdef RULE_WITNESS
    :: d_step { kind == REPORT && IS_AWAITED && !IS_WAITING(from) ->
                on_report(); memory[to].unheard = 0; kind = 0 }
#endif
    fi
}

/* ---- The environment ---- */

inline reset_link(sender, receiver) {
    do
    :: nempty(LINK(sender, receiver)) -> LINK(sender, receiver) ? _, _, _, _; delayed--
    :: empty(LINK(sender, receiver)) -> break
    od
}

/* What the node had sent can still arrive, but only before what it sends from now on. */
inline restart(node) {
    step_down(node);
    memory[node].log = disk[node].log;
    end_check(node);
    memory[node].start = memory[node].start + (CHECKING > 1 || memory[VICTIM].is_checking);
    if
    :: RUNS_CHECK(node) ->
        for (p : 0 .. NODES - 1) {
            memory[node].known[p] = memory[p].start
        }
        begin_round(node)
    :: else
    fi;
#ifdef RULE_FORGET_FINDING
    disk[node].finding = 0;
    disk[node].finding_from = NONE;
#endif
    for (p : 0 .. NODES - 1) {
        reset_link(p, node)
    }
    skip
}

inline assign(target, source) {
    target.term = source.term;
    target.vote = source.vote;
    target.log = source.log
}

inline choose(variable, limit) {
    if
    :: variable = 0
    :: d_step { limit >= 1 -> variable = 1 }
    :: d_step { limit >= 2 -> variable = 2 }
    :: d_step { limit >= 3 -> variable = 3 }
    :: d_step { limit >= 4 -> variable = 4 }
    fi
}

#ifdef WALK_STEPS
/* A random walk makes faults rare, so that the cluster makes progress between them. */
int dice;
#define RARELY(one_in) (dice % one_in == 0)
#define IDLE RARELY(101) /* not `else`, which turns off spin's random order */
#else
#define RARELY(one_in) true
#define IDLE true
#endif

inline act_alone() {
    if
    :: d_step { RARELY(8) && disk[n].term < MAX_TERM && memory[n].role != LEADER ->
                campaign(n); skip }
    :: d_step { memory[n].role == LEADER && LENGTH(memory[n].log) < MAX_LOG ->
                memory[n].log = memory[n].log | (disk[n].term << 3 * LENGTH(memory[n].log)) }
    :: d_step { memory[n].log != disk[n].log -> disk[n].log = memory[n].log; advance_commit(n); skip }
    :: d_step { RARELY(31) && restarts < MAX_RESTARTS -> restarts++; restart(n) }
    :: d_step { RARELY(7) && memory[n].is_checking && !VOIDS_PROPERTIES(n) -> time_out(n) }
    :: d_step { RARELY(9) && n == VICTIM && !is_rolled_back -> assign(copy, disk[n]) }
    :: d_step { RARELY(3) && n == VICTIM && !is_rolled_back ->
                is_rolled_back = true;
                assign(disk[n], copy);
                copy.term = 0; copy.vote = NONE; copy.log = 0;
                restart(n) }
    :: IDLE
    fi
}

inline act_on_link() {
    if
    :: d_step { memory[n].role == CANDIDATE -> send(VOTE_REQUEST, n, p, POSITION(memory[n].log)) }
    :: memory[n].role == LEADER ->
        choose(count, LENGTH(memory[n].log));
        d_step { send(APPEND, n, p, PREFIX(memory[n].log, count)) }
    :: d_step { RARELY(17) && memory[n].role == LEADER && memory[n].match[p] == LENGTH(memory[n].log) ->
                send(TIMEOUT_NOW, n, p, 0) }
    :: d_step { memory[n].is_checking &&
                (HAS(memory[n].unheard, p) || memory[n].known[p] != memory[p].start) ->
                send(QUERY, n, p, 0) }
    :: nempty(LINK(n, p)) ->
        d_step { LINK(n, p) ? kind, term, value, start; delayed--; from = n; to = p };
        receive()
    :: d_step { RARELY(5) && len(LINK(n, p)) > 0 -> reset_link(n, p); skip }
    :: IDLE
    fi
}

/* A message arrives at once, waits in its link, or is lost. */
inline transmit() {
    do
    :: kind == 0 -> break
    :: kind != 0 && empty(LINK(from, to)) -> receive()
    :: d_step { RARELY(4) && kind != 0 && delayed < MAX_DELAYED ->
                LINK(from, to) ! kind, term, value, start; delayed++; kind = 0 }
    :: d_step { kind != 0 && (RARELY(11) || len(LINK(from, to)) > 0) -> kind = 0 }
    od
}

#ifdef WALK_STEPS
int steps;

/* Starts a new walk every 100 steps, and ends the search after WALK_STEPS. */
inline count_step() {
    steps++;
    c_code { now.dice = pan_rand(); };
    if
    :: steps == WALK_STEPS -> c_code { wrapup(); }
    :: steps < WALK_STEPS && steps % 100 == 0 ->
        dice = 8; /* the first step is a campaign */
        is_rolled_back = false; has_timed_out = false; restarts = 0;
        committed = 0; committed_in = 0; terms_with_leader = 0; protected = 0;
        copy.term = 0; copy.vote = NONE; copy.log = 0;
        for (n : 0 .. NODES - 1) {
            assign(disk[n], copy);
            disk[n].finding = 0; disk[n].finding_from = NONE;
            restart(n);
            end_check(n)
        }
    :: else
    fi
}
#endif

active proctype cluster() {
    do
    :: atomic {
        choose(n, NODES - 1);
        choose(p, NODES - 1);
        if
        :: n == p -> act_alone()
        :: else -> act_on_link(); transmit()
        fi;
        d_step {
            check_electable(n);
            for (n : 0 .. CHECKING - 1) {
                advance_check(n)
            }
#ifdef WALK_STEPS
            count_step();
#endif
            from = 0; to = 0; term = 0; start = 0; value = 0;
            n = 0; p = 0; i = 0; count = 0
        }
    }
    od
}

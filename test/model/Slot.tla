-------------------------------- MODULE Slot --------------------------------
(* The Raft group of one slot.  R3, R7 ... are the rules of lib/raft/README.

   The network is the set of all that was ever said: asks, votes, acks, led.  An action may use any
   of it at any time or never, which covers loss, delay, repetition and reordering. *)
EXTENDS Naturals, Sequences, FiniteSets

CONSTANTS Nodes,     \* numbers from 1; who is no voter is a learner
          Founders,  \* the first voters
          Terms,
          Slow,      \* nodes with an asynchronous disk; the others write within each step
          Fault      \* "none", or the name of a planted fault

VARIABLES node,      \* per node: what it has in memory
          queue,     \* per node: batches in flight, each as the disk will be after it
          disk,      \* per node: what a crash leaves
          pull,      \* per node: the index of the state that it pulls, or 0; survives a crash
          asks,      \* <<term, candidate, the end of its log>>
          votes,     \* <<term, voter, candidate>>
          acks,      \* per term and node: the highest index acknowledged
          led,       \* per term: the log of its leader
          chosen     \* the longest log that was committed, and the term in which
vars == <<node, queue, disk, pull, asks, votes, acks, led, chosen>>

Larger(a, b) == IF a > b THEN a ELSE b
Max(S) == IF S = {} THEN 0 ELSE CHOOSE x \in S : \A y \in S : x >= y
Take(log, i) == SubSeq(log, 1, i)
Agree(a, b, i) == i <= Len(a) /\ i <= Len(b) /\ Take(a, i) = Take(b, i)
\* All that a node can compare: the term at one index.
Match(a, b, i) == i <= Len(a) /\ i <= Len(b) /\ (i > 0 => a[i].term = b[i].term)
End(log) == <<IF log = <<>> THEN 0 ELSE log[Len(log)].term, Len(log)>>
AtLeast(a, b) == a[1] > b[1] \/ (a[1] = b[1] /\ a[2] >= b[2])

\* An entry with voters is a configuration.  It takes effect when it is applied (R9).
Entry(t, voters) == [term |-> t, voters |-> voters]
Confs(log, i) == {k \in 1..i : log[k].voters # {}}
LastConf(log, i) == Max(Confs(log, i))
Conf(s) == LET k == LastConf(s.log, s.applied) IN IF k = 0 THEN Founders ELSE s.log[k].voters
Voters(s) == Conf(s) \cap Nodes
\* R17: a joint configuration also holds this mark for the former sole voter.
Needs(n) == 100 + n
Quorum(s, S) == /\ 2 * Cardinality(IF Fault = "counts_learners" THEN S ELSE S \cap Voters(s))
                       > Cardinality(Voters(s))
                /\ Fault # "joint_is_a_majority" => \A n \in Nodes : Needs(n) \in Conf(s) => n \in S
MayFollow(old, new) ==
    IF ~(old \subseteq Nodes) THEN new = old \cap Nodes
    ELSE IF new \subseteq Nodes THEN Cardinality((new \ old) \cup (old \ new)) <= 1
    ELSE \E n \in new : old = {n} /\ new \ Nodes = {Needs(n)} /\ Cardinality(new) = 4
\* A configuration is proposed after the one before is committed, and appends say so.
Implied(log) == LastConf(log, LastConf(log, Len(log)) - 1)

Image(s) == [term |-> s.term, vote |-> s.vote, log |-> s.log, commit |-> s.commit]
Boot(d, a) == [term |-> d.term, vote |-> d.vote, log |-> d.log, commit |-> Larger(d.commit, a),
               applied |-> a, role |-> "follower"]
InTerm(s, t) == IF t > s.term THEN [s EXCEPT !.term = t, !.vote = 0, !.role = "follower"] ELSE s
Blank == [term |-> 0, vote |-> 0, log |-> <<>>, commit |-> 0]

Init == /\ node = [n \in Nodes |-> Boot(Blank, 0)]
        /\ disk = [n \in Nodes |-> Blank]
        /\ queue = [n \in Nodes |-> <<>>]
        /\ pull = [n \in Nodes |-> 0]
        /\ asks = {} /\ votes = {}
        /\ acks = [t \in Terms |-> [n \in Nodes |-> 0]]
        /\ led = [t \in Terms |-> <<>>]
        /\ chosen = [log |-> <<>>, term |-> 0]

-----------------------------------------------------------------------------
(* The disk.  Votes and acknowledgements, also a node's own, count once they are durable (R3). *)

\* R7: replicas are counted only for entries of the leader's term.
Counts(log, i, t) == i > 0 /\ (log[i].term = t \/ (Fault = "counts_old_terms" /\ Match(log, led[t], i)))
Vote(n, d) == votes' = IF d.vote = 0 THEN votes ELSE votes \cup {<<d.term, n, d.vote>>}
Ack(n, d) == acks' = IF Counts(d.log, Len(d.log), d.term)
                     THEN [acks EXCEPT ![d.term][n] = Larger(@, Len(d.log))] ELSE acks
Store(n, d) == disk' = [disk EXCEPT ![n] = d] /\ Vote(n, d) /\ Ack(n, d)

Become(n, s) ==
    /\ node' = [node EXCEPT ![n] = s]
    /\ UNCHANGED <<queue, pull>>
    /\ IF n \notin Slow THEN Store(n, Image(s))
       ELSE /\ UNCHANGED disk
            /\ IF Fault = "votes_before_sync" THEN Vote(n, s) ELSE UNCHANGED votes
            /\ IF Fault = "acks_before_sync" THEN Ack(n, s) ELSE UNCHANGED acks
Local(n, s) == Become(n, s) /\ UNCHANGED <<asks, led, chosen>>

Write(n) == /\ queue' = [queue EXCEPT ![n] = Append(@, Image(node[n]))]
            /\ UNCHANGED <<node, disk, pull, asks, votes, acks, led, chosen>>

Sync(n) == /\ queue[n] # <<>>
           /\ Store(n, Head(queue[n]))
           /\ queue' = [queue EXCEPT ![n] = Tail(@)]
           /\ UNCHANGED <<node, pull, asks, led, chosen>>

\* A crash and the next start.  k batches in flight survive; the state machine is back at a.
Restart(n, k, a) ==
    LET d == IF k = 0 THEN disk[n] ELSE queue[n][k] IN
    /\ a <= node[n].applied
    /\ node' = [node EXCEPT ![n] = Boot(d, a)]
    /\ Store(n, d)
    /\ queue' = [queue EXCEPT ![n] = <<>>]
    /\ UNCHANGED <<pull, asks, led, chosen>>

-----------------------------------------------------------------------------
(* Elections.  Pre-vote, check-quorum and transfer only decide when these steps happen. *)

Follow(n, t) == t >= node[n].term /\ Local(n, [InTerm(node[n], t) EXCEPT !.role = "follower"])

Promotable(n) ==
    LET s == node[n] IN
    /\ n \in Voters(s) /\ pull[n] = 0
    /\ Fault # "stands_with_old_voters" => LastConf(s.log, s.commit) <= s.applied

Stand(n, t) ==
    /\ t > node[n].term /\ Promotable(n)
    /\ asks' = asks \cup {<<t, n, End(node[n].log)>>}
    /\ Become(n, [node[n] EXCEPT !.term = t, !.vote = n, !.role = "candidate"])
    /\ UNCHANGED <<led, chosen>>

\* R12: who pulls a state may have dropped its log, and votes as if it had that state.
Claim(n) == IF pull[n] = 0 THEN End(node[n].log)
            ELSE End(Take(chosen.log, IF Fault = "votes_empty_while_pulling" THEN 0 ELSE pull[n]))

Grant(n, t, c) ==
    LET s == InTerm(node[n], t) IN
    /\ s.term = t /\ s.vote = 0 /\ <<t, c, c>> \in votes
    /\ \E a \in asks : a[1] = t /\ a[2] = c /\ (Fault # "votes_for_any_log" => AtLeast(a[3], Claim(n)))
    /\ Local(n, [s EXCEPT !.vote = c])

Extend(n, voters) ==
    LET s == node[n]
        log == Append(s.log, Entry(s.term, voters)) IN
    /\ led' = [led EXCEPT ![s.term] = log]
    /\ Become(n, [s EXCEPT !.role = "leader", !.log = log])
    /\ UNCHANGED <<asks, chosen>>

Lead(n) ==
    LET for == {v \in Nodes : <<node[n].term, v, n>> \in votes} IN
    /\ node[n].role = "candidate" /\ Promotable(n)
    /\ n \in for /\ Quorum(node[n], for)
    /\ Extend(n, {})

-----------------------------------------------------------------------------
(* Replication and membership. *)

Propose(n) == node[n].role = "leader" /\ Extend(n, {})

Reconfigure(n, voters) ==
    LET s == node[n] IN
    /\ s.role = "leader" /\ voters # {}
    /\ s.commit > 0 /\ s.log[s.commit].term = s.term
    /\ LastConf(s.log, Len(s.log)) <= s.applied
    /\ Fault # "changes_two_voters" => MayFollow(Conf(s), voters)
    /\ Extend(n, voters)

\* Entries from..to of the leader of term t arrive; the first is new here.
Accept(n, t, from, to) ==
    LET s == InTerm(node[n], t)
        log == Take(s.log, from - 1) \o SubSeq(led[t], from, to) IN
    /\ Fault # "follows_old_leaders" => s.term = t
    /\ s.role # "leader" /\ pull[n] = 0
    /\ s.commit < from /\ from <= to /\ to <= Len(led[t]) /\ from <= Len(s.log) + 1
    /\ Fault # "skips_previous_term" => Match(s.log, led[t], from - 1)
    /\ ~Match(s.log, led[t], from)
    /\ Local(n, [s EXCEPT !.role = "follower", !.log = log, !.commit = Larger(@, Implied(log))])

Commit(n, i) ==
    LET s == node[n] IN
    /\ s.role = "leader" /\ s.commit < i /\ i <= Len(s.log) /\ Counts(s.log, i, s.term) = TRUE
    /\ Quorum(s, {v \in Nodes : acks[s.term][v] >= i})
    /\ chosen' = IF i > Len(chosen.log) THEN [log |-> Take(s.log, i), term |-> s.term] ELSE chosen
    /\ Become(n, [s EXCEPT !.commit = i])
    /\ UNCHANGED <<asks, led>>

\* Appends, heartbeats, votes and offers tell that an entry is committed.
Learn(n, i) == /\ i > node[n].commit /\ Match(node[n].log, chosen.log, i)
               /\ Local(n, [node[n] EXCEPT !.commit = i])

\* R11.  Who is no voter any more steps down.
Apply(n, i) ==
    LET s == [node[n] EXCEPT !.applied = i] IN
    /\ node[n].applied < i /\ i <= s.commit /\ Agree(s.log, disk[n].log, i)
    /\ Local(n, IF n \in Voters(s) THEN s ELSE [s EXCEPT !.role = "follower"])

-----------------------------------------------------------------------------
(* Re-seed (R12).  A state is modelled by the log that made it. *)

Offer(n, i) ==
    /\ node[n].role = "follower" /\ pull[n] < i /\ i <= Len(chosen.log)
    /\ (pull[n] = 0 /\ Fault # "seeds_over_matching_log") => ~Match(node[n].log, chosen.log, i)
    /\ pull' = [pull EXCEPT ![n] = i]
    /\ UNCHANGED <<node, queue, disk, asks, votes, acks, led, chosen>>

\* What was pulled may be newer than what was offered.
Seed(n, i) ==
    LET With(d) == [d EXCEPT !.log = Take(chosen.log, i), !.commit = i] IN
    /\ 0 < pull[n] /\ pull[n] <= i /\ i <= Len(chosen.log)
    /\ node' = [node EXCEPT ![n] = Boot(With(@), i)]
    /\ disk' = [disk EXCEPT ![n] = With(@)]
    /\ queue' = [queue EXCEPT ![n] = [k \in 1..Len(queue[n]) |-> With(queue[n][k])]]
    /\ pull' = [pull EXCEPT ![n] = 0]
    /\ UNCHANGED <<asks, votes, acks, led, chosen>>

-----------------------------------------------------------------------------
Leaders == {n \in Nodes : node[n].role = "leader"}

OneLeaderPerTerm == \A a, b \in Leaders : node[a].term = node[b].term => a = b
LeaderCompleteness ==
    \A n \in Leaders : node[n].term >= chosen.term => Agree(node[n].log, chosen.log, Len(chosen.log))
LogMatching == \A n \in Nodes : LET log == node[n].log IN log # <<>> => Agree(log, led[End(log)[1]], Len(log))
Agreement == \A n \in Nodes : Agree(node[n].log, chosen.log, node[n].commit)
Durability == \E n \in Nodes : Agree(disk[n].log, chosen.log, Len(chosen.log))
=============================================================================

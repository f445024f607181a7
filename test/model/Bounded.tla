------------------------------- MODULE Bounded -------------------------------
(* Every behaviour of Slot within bounds, which model.py sets.  To save states, steps that enable
   nothing are left out: Follow, and Learn and Apply of entries that are no configuration. *)
EXTENDS Slot

CONSTANTS Candidates,  \* per term: who may stand
          Vacant,      \* whether a term may begin although the one before had no leader
          Length,      \* commands are proposed while the log is shorter
          Changes,     \* per configuration in a log: the sets of voters that it may have
          Batches,     \* in flight per node
          Seeded       \* nodes that may be re-seeded

Newest(n) == IF queue[n] = <<>> THEN disk[n] ELSE queue[n][Len(queue[n])]

Next == \E n \in Nodes :
    LET log == node[n].log
        confs == Confs(log, Len(log))
        next == Cardinality(confs) + 1 IN
    \/ \E t \in Terms :
        \/ n \in Candidates[t] /\ ((t > 1 /\ ~Vacant) => led[t - 1] # <<>>) /\ Stand(n, t)
        \/ \E c \in Candidates[t] : Grant(n, t, c)
        \/ \E to \in 1..Len(led[t]) : \E from \in 1..to : Accept(n, t, from, to)
    \/ Lead(n)
    \/ Len(log) < Length /\ Propose(n)
    \/ next <= Len(Changes) /\ \E voters \in Changes[next] : Reconfigure(n, voters)
    \/ \E i \in 1..Len(log) : Commit(n, i)
    \/ \E i \in confs : Learn(n, i) \/ Apply(n, i)
    \/ n \in Seeded /\ \E i \in 1..Len(chosen.log) : Offer(n, i) \/ Seed(n, i)
    \/ /\ n \in Slow
       /\ \/ Len(queue[n]) < Batches /\ Newest(n) # Image(node[n]) /\ Write(n)
          \/ Sync(n)
          \/ \E a \in {0, node[n].applied} : Restart(n, 0, a)
=============================================================================

------------------------------- MODULE Replay -------------------------------
(* Each trace of the simulator must be a behaviour of Slot.  A step is <<name, node, arguments>>;
   test/sim/sim_model.c writes them. *)
EXTENDS Slot, TLC

CONSTANT Traces
VARIABLES trace, at

Holds(condition) == condition = TRUE /\ UNCHANGED vars

Step(e) ==
    LET n == e[2] IN
    CASE e[1] = "Write" -> Write(n) /\ (pull[n] = 0 => node[n].commit = e[3])
      [] e[1] = "Sync" -> Sync(n)
      [] e[1] = "Follow" -> Follow(n, e[3])
      [] e[1] = "Stand" -> Stand(n, e[3])
      [] e[1] = "Grant" -> Grant(n, e[3], e[4])
      [] e[1] = "Lead" -> Lead(n)
      [] e[1] = "Propose" -> Propose(n)
      [] e[1] = "Reconfigure" -> Reconfigure(n, e[3])
      [] e[1] = "Accept" -> Accept(n, e[3], e[4], e[5]) /\ End(node'[n].log) = <<e[6], e[5]>>
      [] e[1] = "Commit" -> Commit(n, e[3]) \/ Learn(n, e[3]) \/ Holds(node[n].commit = e[3])
      [] e[1] = "Apply" -> Apply(n, e[3]) /\ Conf(node'[n]) = e[4]
      [] e[1] = "Offer" -> Offer(n, e[3]) \/ Holds(pull[n] = e[3])
      [] e[1] = "Seed" -> Seed(n, e[3])
      [] e[1] = "Restart" -> \E k \in 0..Len(queue[n]) : Restart(n, k, IF pull[n] = 0 THEN e[3] ELSE 0)
      \* What the node has after a start, and what it tells others.
      [] e[1] = "Has" -> Holds(/\ node[n].term = e[3] /\ node[n].vote = e[4]
                               /\ pull[n] = 0 => End(node[n].log) = <<e[5], e[6]>> /\ node[n].commit = e[7])
      [] e[1] = "SendsVote" -> Holds(<<e[3], n, e[4]>> \in votes)
      [] e[1] = "SendsAck" -> Holds(/\ disk[n].term >= e[3]
                                    /\ Agree(disk[n].log, led[e[3]], e[4]) \/ Agree(disk[n].log, chosen.log, e[4]))

Start == Init /\ trace \in 1..Len(Traces) /\ at = 0
Next == /\ at < Len(Traces[trace])
        /\ Step(Traces[trace][at + 1])
        /\ at' = at + 1 /\ trace' = trace
        /\ PrintT(<<"reached", trace, at'>>)
=============================================================================

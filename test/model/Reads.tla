-------------------------------- MODULE Reads --------------------------------
(* R18 and lib/cluster/confirm.c: an answer that a leader makes after a later one was elected is never
   confirmed.  Other answers are right in any case, so only one of that kind is followed. *)
EXTENDS Bounded

VARIABLES answer,    \* <<>>, or <<the leader, its state when it made the answer>>
          witnesses  \* who has been in its term since

Serves(n) == LET s == node[n] IN
             /\ s.role = "leader" /\ s.commit > 0 /\ s.log[s.commit].term = s.term
             /\ \A k \in Confs(s.log, s.commit) : s.log[k].term < s.term => k <= s.applied

Answer(n) == /\ answer = <<>> /\ Serves(n)
             /\ \E t \in Terms : t > node[n].term /\ led[t] # <<>>
             /\ answer' = <<n, node[n]>> /\ witnesses' = {n}

\* The term is that in memory, which a restart can lower.
Witness(v) == /\ answer # <<>>
              /\ Fault # "witnesses_in_any_term" => node[v].term = answer[2].term
              /\ witnesses' = witnesses \cup {v} /\ UNCHANGED answer

\* To save states: the last term begins after a commit and ends with its election, a term that has
\* its leader gets no more votes, and who never stands learns of no commit.
Matters == LET last == Max(Terms) IN
           /\ chosen.log = <<>> => \A n \in Nodes : node'[n].term < last
           /\ led[last] # <<>> => acks'[last] = acks[last]
           /\ \A v \in votes' \ votes : led[v[1]] = <<>>
           /\ \A n \in Nodes \ UNION {Candidates[t] : t \in Terms} : node'[n].commit <= Implied(node'[n].log)

ReadInit == Init /\ answer = <<>> /\ witnesses = {}
ReadNext == \/ Next /\ Matters = TRUE /\ UNCHANGED <<answer, witnesses>>
            \/ \E n \in Nodes : (Answer(n) \/ Witness(n)) /\ UNCHANGED vars

\* An asker counts among the voters of the time of the answer, a round among those at its end.
NoStaleRead ==
    answer # <<>> =>
        LET now == node[answer[1]] IN
        /\ ~Quorum(answer[2], witnesses)
        /\ ~(now.role = "leader" /\ now.term = answer[2].term /\ Quorum(now, witnesses))
        /\ Fault = "any_asker_suffices" => Cardinality(witnesses) < 2
=============================================================================

package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
)

// NodeID is a node's cluster.nodeId.
type NodeID uint32

// Cluster is the cluster as one node sees it. A single node is a cluster of one.
type Cluster struct {
	ID           string          `json:"cluster_id"`
	Self         NodeID          `json:"node"`
	Controller   NodeID          `json:"controller"` // 0 if none is known
	SlotReplicas int             `json:"slot_replicas"`
	Nodes        []ClusterNode   `json:"nodes"`
	Slots        []ClusterSlot   `json:"slots"`
	Waits        []ClusterWait   `json:"waits"`
	JSON         json.RawMessage `json:"-"` // the full document, as in GET /cluster/status
}

// ClusterNode is a member of the cluster.
type ClusterNode struct {
	ID        NodeID `json:"id"`
	State     string `json:"state"` // "joining", "active" or "leaving"
	Reachable bool   `json:"linked"`
	Weight    int    `json:"weight"`
	Replicas  int    `json:"replicas"` // slots that it stores
	Leads     int    `json:"leads"`    // slots that it serves
	Level     int    `json:"level"`    // the highest feature level that it supports
	Addresses string `json:"addresses"`
	API       string `json:"api"`
	Zone      string `json:"zone"`
}

// ClusterSlot is the placement of a slot.
type ClusterSlot struct {
	ID       uint32   `json:"id"`
	Leader   NodeID   `json:"leader"`
	Term     uint64   `json:"term"`
	Replicas []NodeID `json:"replicas"`
}

// ClusterWait is an unfinished change or a fault.
type ClusterWait struct {
	Key  string `json:"key"`  // for programs
	Text string `json:"text"` // for people
	Node NodeID `json:"node"` // 0 if it concerns no single node
}

// Cluster returns the status of the cluster.
func (n *Node) Cluster(ctx context.Context) (Cluster, error) {
	document, err := n.queryText(ctx, func(text **C.char) C.int { return C.wkim_node_cluster(n.c, text) })
	if err != nil {
		return Cluster{}, err
	}
	cluster := Cluster{JSON: json.RawMessage(document)}
	err = json.Unmarshal(cluster.JSON, &cluster)
	return cluster, err
}

// Replication is the replica count and what it achieves.
type Replication struct {
	Count         int `json:"count"`
	PerSlot       int `json:"per_slot"` // Count, limited by the number of nodes
	Pending       int `json:"pending"`  // replicas yet to be added or removed
	Changing      int `json:"changing"` // Raft groups whose members are changing
	Zones         int `json:"zones"`
	SurvivesNodes int `json:"survives_nodes"` // how many more nodes can fail now
	SurvivesZones int `json:"survives_zones"`
}

// Replication returns the progress of SetReplicas and the failures that the cluster survives now.
func (n *Node) Replication(ctx context.Context) (Replication, error) {
	var status struct{ Replication Replication }
	cluster, err := n.Cluster(ctx)
	if err == nil {
		err = json.Unmarshal(cluster.JSON, &status)
	}
	return status.Replication, err
}

func (n *Node) changeCluster(ctx context.Context, change C.int, node NodeID, slot uint32, to NodeID) error {
	return n.exec(ctx, func(a *arguments) C.int {
		return C.wkim_node_cluster_change(n.c, change, C.uint32_t(node), C.uint32_t(slot), C.uint32_t(to),
			a.queue, a.tag)
	})
}

// DrainNode starts moving a node's replicas to other nodes. Like the other changes of the cluster,
// it returns once the change is accepted; Cluster shows the progress.
func (n *Node) DrainNode(ctx context.Context, node NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_LEAVE, node, 0, 0)
}

// CancelDrain undoes DrainNode.
func (n *Node) CancelDrain(ctx context.Context, node NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_STAY, node, 0, 0)
}

// RemoveNode removes a drained node. It can rejoin only with an empty data directory.
func (n *Node) RemoveNode(ctx context.Context, node NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_REMOVE, node, 0, 0)
}

// DiscardNode removes an unreachable node, provided that every slot can do without it.
func (n *Node) DiscardNode(ctx context.Context, node NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_DISCARD, node, 0, 0)
}

// SetSlotLeader makes a node the leader of a slot. With 0 the cluster chooses again.
func (n *Node) SetSlotLeader(ctx context.Context, slot uint32, node NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_LEAD, node, slot, 0)
}

// MoveReplica moves a slot's replica from one node to another.
func (n *Node) MoveReplica(ctx context.Context, slot uint32, from, to NodeID) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_MOVE, from, slot, to)
}

// SetReplicas gives every slot 1, 3, 5, 7 or 9 replicas, as far as there are nodes.
func (n *Node) SetReplicas(ctx context.Context, count uint32) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_REPLICAS, 0, 0, NodeID(count))
}

// Proceed ends the wait of this node, which is empty or has founded a second cluster. It gives up the
// data that the node waits for. StartAsync and StartServiceAsync give you a node that waits.
func (n *Node) Proceed(ctx context.Context) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_PROCEED, 0, 0, 0)
}

// UpgradeCluster raises the feature level to that of this release. Every member must be running and
// support it. Older releases cannot open the data afterwards.
func (n *Node) UpgradeCluster(ctx context.Context) error {
	return n.changeCluster(ctx, C.WKIM_CLUSTER_UPGRADE, 0, 0, 0)
}

// FeatureLevel returns the feature level of the cluster.
func (n *Node) FeatureLevel(ctx context.Context) (level int, err error) {
	return query(ctx, n, func(level *int) C.int {
		if *level = int(C.wkim_node_level(n.c)); *level == 0 && n.remote {
			return C.int(C.wkim_last_error().code)
		}
		return C.WKIM_OK
	})
}

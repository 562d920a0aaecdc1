package sidecarclient

// StateRanInOtherCluster replaces the state "ran" if the record of the run says nothing about this cluster.
const StateRanInOtherCluster = "ran-in-other-cluster"

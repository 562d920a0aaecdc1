package election

// MaxPriority is the highest priority that [New] accepts. A priority above 0 acts as 0.
//
// Deprecated: Use priorities from [LowestPriority] to 0.
const MaxPriority = 100

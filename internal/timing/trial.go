package timing

import "time"

// Trial is how long the command of a new revision must work before its rollout continues.
const Trial = 10 * time.Second

package timing

import "time"

// Trial is how long the command of a new revision must work before its rollout continues.
const Trial = 10 * time.Second

// StatusDelay is the time that a trial gives the kubelet to publish the result of a probe.
const StatusDelay = 2 * time.Second

// PostStartLimit is how long the app's postStart hook may take before its time to start begins to count.
// The hooks of public charts wait for up to 5 minutes. A Deployment's progress deadline is 10.
const PostStartLimit = 6 * time.Minute

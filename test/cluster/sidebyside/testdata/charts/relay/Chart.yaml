apiVersion: v2
name: relay
version: 1.0.0
description: A worker whose Deployment fixes one replica, and has no value for its rolling update

# The chart of an app that brings podlease along. The tests put podlease into charts/ of a copy.
apiVersion: v2
name: parent
version: 1.0.0
dependencies:
- {name: podlease, version: "*", condition: podlease.enabled}

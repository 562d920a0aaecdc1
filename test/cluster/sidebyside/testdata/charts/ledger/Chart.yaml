apiVersion: v2
name: ledger
version: 1.0.0
description: A worker whose StatefulSet fixes one replica, and has no claim and no value for its strategy

apiVersion: v2
name: releases
description: A workload of each kind and mode, for the tests of podlease wait
version: 0.1.0

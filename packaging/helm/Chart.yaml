apiVersion: v2
name: diskv
description: One group of diskv, a replicated, persistent server for the Redis protocol
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"

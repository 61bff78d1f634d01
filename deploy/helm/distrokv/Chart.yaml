apiVersion: v2
name: distrokv
description: A distributed, strongly consistent key-value store that implements the etcd v3 API
type: application
version: 0.9.0
appVersion: 0.9.0

// Package upstream pins etcd's own test suites, and what their tests import.
package upstream

import (
	_ "go.etcd.io/etcd/tests/v3/common"
	_ "go.etcd.io/etcd/tests/v3/e2e"
)

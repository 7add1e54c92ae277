# The Helm chart on a real cluster. t/long/tests.inc lists kubernetes.py.

SCRIPT_TESTS += t/kubernetes/test_harness.py

EXTRA_DIST += \
	$(srcdir)/t/kubernetes/cases_*.py \
	t/kubernetes/README.md \
	t/kubernetes/api.py \
	t/kubernetes/argo.py \
	t/kubernetes/harness.py \
	t/kubernetes/load.py \
	t/kubernetes/machine.py \
	t/kubernetes/mesh.py \
	t/kubernetes/needs.py \
	t/kubernetes/node.sh \
	t/kubernetes/releases.py \
	t/kubernetes/runner.py \
	t/kubernetes/sandbox.py \
	t/kubernetes/spaces.py

# The Helm chart and its pods, alert rules and packaging.

SCRIPT_TESTS += \
	t/contrib/alerts.py \
	t/contrib/helm.py \
	t/contrib/helm_gitops.py \
	t/contrib/helm_pods.py \
	t/contrib/helm_redis.py \
	t/contrib/helm_storage.py \
	t/contrib/helm_upgrades.py \
	t/contrib/packaging.py \
	t/contrib/pods.py \
	t/contrib/rendered_pods.py

EXTRA_DIST += t/contrib/values-0.2.0.yaml

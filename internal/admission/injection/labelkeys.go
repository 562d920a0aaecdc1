package injection

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// affinityKeysSince is the first minor version of Kubernetes with matchLabelKeys in an affinity.
const affinityKeysSince = 31

// unmergeLabelKeys lets a Pod from a backup be created again. At each creation, the API server appends
// an expression to a selector for each of its matchLabelKeys, and refuses a Pod that then has it twice
// (KEP-3633, KEP-3243).
func (i *injector) unmergeLabelKeys() {
	// Before Kubernetes 1.34, the scheduler adds this expression, and the API server refuses even one.
	for _, c := range i.Pod.Spec.TopologySpreadConstraints {
		i.unmerge(c.LabelSelector, c.MatchLabelKeys)
	}

	// An older API server drops the keys, so the term would select more Pods without its expression.
	if i.settings.KubernetesMinor < affinityKeysSince {
		return
	}
	for _, term := range podAffinityTerms(i.Pod.Spec.Affinity) {
		i.unmerge(term.LabelSelector, term.MatchLabelKeys)
	}
}

// unmerge removes exactly the expressions that Kubernetes derives from the keys and the Pod's labels.
func (i *injector) unmerge(selector *metav1.LabelSelector, keys []string) {
	if selector == nil {
		return
	}
	selector.MatchExpressions = slices.DeleteFunc(selector.MatchExpressions, func(e metav1.LabelSelectorRequirement) bool {
		value, labelled := i.Pod.Labels[e.Key]
		selectsOwnValue := labelled && e.Operator == metav1.LabelSelectorOpIn && slices.Equal(e.Values, []string{value})
		return selectsOwnValue && slices.Contains(keys, e.Key)
	})
}

// podAffinityTerms returns all terms about other Pods. They share their selectors with the affinity.
func podAffinityTerms(a *corev1.Affinity) (terms []corev1.PodAffinityTerm) {
	if a == nil {
		return nil
	}
	for _, rules := range []*corev1.PodAffinity{a.PodAffinity, (*corev1.PodAffinity)(a.PodAntiAffinity)} {
		if rules == nil {
			continue
		}
		terms = append(terms, rules.RequiredDuringSchedulingIgnoredDuringExecution...)
		for _, preferred := range rules.PreferredDuringSchedulingIgnoredDuringExecution {
			terms = append(terms, preferred.PodAffinityTerm)
		}
	}
	return terms
}

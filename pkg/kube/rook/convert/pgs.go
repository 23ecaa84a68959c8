package convert

import (
	"math"
	"regexp"
	"strconv"
)

// convertPGSettings turns the settings for Ceph's autoscaler into inputs of Holdfast's own planning.
func (c *poolConverter) convertPGSettings(pool *node) {
	if ratio := pool.get("replicated").take("targetSizeRatio"); ratio.isZero() {
		c.note(ratio, Dropped, "it is not set")
	} else {
		c.drop(pool.get("parameters"), "target_size_ratio", "replicated.targetSizeRatio overrides it")
		pool.ensure("parameters").put("target_size_ratio", newScalar(ratio.at, ratio.str()))
		c.note(ratio, Changed, "it becomes parameters.target_size_ratio")
	}
	parameters := pool.get("parameters")
	if numberOf(parameters.get("target_size_ratio")) > 0 {
		c.ratioPools = append(c.ratioPools, pool)
		c.drop(parameters, "target_size_bytes", "Ceph ignores it if the pool has a target_size_ratio")
	}
	c.convertExpectedSize(pool)
	if count := parameters.get("pg_num"); numberOf(count) > 0 || count.hasVariable() {
		if mode := parameters.get("pg_autoscale_mode").str(); mode != "" && mode != "on" {
			c.drop(parameters, "pg_num_min pg_num_max", "without the autoscaler, only pg_num has an effect")
			parameters.put("pg_num_max", count.clone())
			c.note(count, Changed, "it also becomes pg_num_max, because the autoscaler is off")
		}
		if numberOf(count) >= numberOf(parameters.get("pg_num_min")) {
			c.drop(parameters, "pg_num_min", "pg_num replaces it")
			parameters.put("pg_num_min", parameters.take("pg_num"))
		}
	}
	c.note(parameters.get("pg_num_min"), Changed, "as pg_num_min, it is the least number of PGs that Holdfast plans, if the OSDs allow it")
	c.drop(parameters, "pg_num pgp_num pg_autoscale_mode pg_autoscale_bias bulk target_size_bytes",
		"Holdfast computes the number of PGs from the pool's policy and the OSDs (docs/reference/operator-reference.md)")
}

// numberOf returns the finite number in a scalar's text, or 0.
func numberOf(n *node) float64 {
	value, err := strconv.ParseFloat(n.str(), 64)
	if err != nil || math.IsInf(value, 0) || math.IsNaN(value) {
		return 0
	}
	return value
}

// normalizeRatios turns each target_size_ratio into a share. For Ceph, it is a weight relative to the pools of the same device class.
func (c *poolConverter) normalizeRatios() {
	sums := map[string]float64{}
	for _, pool := range c.ratioPools {
		sums[pool.get("deviceClass").str()] += numberOf(pool.get("parameters", "target_size_ratio"))
	}
	for _, pool := range c.ratioPools {
		share := numberOf(pool.get("parameters", "target_size_ratio")) / sums[pool.get("deviceClass").str()]
		ratio := pool.get("parameters").set("target_size_ratio", strconv.FormatFloat(max(1, math.Round(share*1000))/1000, 'f', -1, 64))
		c.note(ratio, Changed, "it becomes a share of %.0f%% of the capacity: as in Ceph, it is divided by the sum of the pools' ratios",
			100*share)
	}
}

// cephSize matches a size as Ceph's options take it. Its units are binary.
var cephSize = regexp.MustCompile(`^([1-9][0-9]*)(?:([KMGTP])i?)?B?$`)

// convertExpectedSize turns target_size_bytes into policy.bytes.
func (c *poolConverter) convertExpectedSize(pool *node) {
	size := pool.get("parameters", "target_size_bytes")
	m := cephSize.FindStringSubmatch(size.str())
	if m == nil || pool.get("policy", "bytes") != nil {
		return
	}
	if m[2] != "" {
		m[2] += "i"
	}
	pool.ensure("policy").put("bytes", newScalar(size.at, m[1]+m[2]))
	c.note(pool.get("parameters").take("target_size_bytes"), Changed, "it becomes policy.bytes, which determines the number of PGs")
}

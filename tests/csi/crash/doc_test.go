// Package crash kills and suspends the CSI services at points in their work, on a real cluster, and checks from outside that the result is
// either the requested volume or nothing at all.
package crash

package main

import "testing"

func TestTheSummaryOfAFailureHasItsReason(t *testing.T) {
	const printed = `=== RUN   TestA
=== RUN   TestA/good
    a_test.go:1: all is well
=== RUN   TestA/bad
    a_test.go:2: status: exit status 1
        the monitor does not respond
    env.go:3: time=2026-01-01T00:00:00Z level=INFO msg=detached
        more of the record
--- FAIL: TestA (2.00s)
    --- PASS: TestA/good (1.00s)
    --- FAIL: TestA/bad (1.00s)
FAIL
FAIL	example.org/a	2.000s
`
	const want = `--- FAIL: TestA (2.00s)
    --- FAIL: TestA/bad (1.00s)
      | a_test.go:2: status: exit status 1
      | the monitor does not respond
FAIL	example.org/a	2.000s
`
	if got := string(failedLines([]byte(printed))); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

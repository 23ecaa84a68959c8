version: "2"
run:
  timeout: 1h # when tests run concurrently, the linter gets only the leftover CPU time
  build-tags: [pacific, ceph_preview]
linters:
  enable:
    - bodyclose
    - copyloopvar
    - errorlint
    - gocritic
    - gosec
    - misspell
    - nakedret
    - noctx
    - nolintlint
    - revive
    - sloglint
    - unconvert
    - unparam
    - usestdlibvars
    - wastedassign
  settings:
    errcheck:
      exclude-functions:
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - os.Remove
        - os.RemoveAll
        - golang.org/x/sys/unix.Close
        - (net.Listener).Close
        - (io.Closer).Close
        - (*os.File).Close
        - (*github.com/holdfast-storage/holdfast/pkg/base/filelock.File).Close
        - (*github.com/holdfast-storage/holdfast/pkg/base/filelock.File).CloseInherited
        - (net.Conn).Close
        - (*google.golang.org/grpc.ClientConn).Close
        - (*github.com/ceph/go-ceph/rbd.Image).Close
    gosec:
      excludes:
        - G104 # errcheck covers this better
        - G115 # sizes are validated on input
        - G204 # running commands with variable arguments is this program's purpose
        - G301 # world-readable directories
        - G302
        - G304 # so is opening files by variable names
        - G306
        - G703 # paths come from root's own command line
        - G702
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: blank-imports
        - name: context-as-argument
        - name: dot-imports
        - name: error-return
        - name: error-strings
        - name: exported
        - name: increment-decrement
        - name: indent-error-flow
        - name: range
        - name: receiver-naming
        - name: redefines-builtin-id
        - name: superfluous-else
        - name: time-naming
        - name: unexported-return
        - name: unreachable-code
        - name: var-declaration
    sloglint:
      static-msg: true
      msg-style: lowercased
    staticcheck:
      checks: [all, -QF1008, -ST1000, -ST1003, -ST1012, -ST1016, -ST1020, -ST1021, -ST1022]
  exclusions:
    rules:
      - path: (_test\.go|tests/|/cephtest/|/nodetest/)
        linters: [gosec, noctx, revive, errcheck, unparam]
      - path: pkg/kube/api/objectbucket/ # a type's name is its kind in the Kubernetes API
        linters: [revive]
        text: stutters
      - path: pkg/ceph/libcephfs/ # cgo generates such expressions to check pointers
        linters: [gocritic]
        text: dupSubExpr
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [github.com/holdfast-storage/holdfast]

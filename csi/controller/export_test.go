package controller

import "context"

// Tidy runs Clean's background tasks once, in sequence.
func (s *Server) Tidy(ctx context.Context) {
	s.tidy(ctx)
	s.flattenNext(ctx)
}

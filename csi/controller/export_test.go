package controller

import "context"

// Tidy runs Clean's background tasks once, in sequence.
func (s *Server) Tidy(ctx context.Context) {
	s.Cleaner.tidy(ctx)
	s.Cleaner.flattenNext(ctx)
}

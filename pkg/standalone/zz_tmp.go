package standalone

func (s *Supervisor) uiCertificate() ([]byte, error) { return nil, nil }

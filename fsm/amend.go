package fsm

// Amend applies a command to the state of a snapshot that is about to be restored, and that nothing else uses. The state keeps its index
// and its log time, because the hold records both, and measures from that time how much the leases have lost. It keeps its sequence
// number, which tells the leases that are newer than the snapshot.
func (s *State) Amend(cmd Command) error {
	framed, err := EncodeCommand(cmd)
	if err != nil {
		return err
	}

	seq := s.core.seq
	results, err := s.Apply(s.core.index, EncodeEntry(s.core.now, [][]byte{framed}))
	s.core.seq = seq
	if err == nil && results[0].Err != nil {
		return results[0].Err
	}
	return err
}

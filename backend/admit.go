package backend

import (
	"context"
	"strings"

	"github.com/leasehold/leasehold/backend/field"
)

// The rules in this file follow from the tables of fields, so that no engine has to think of them.

// Admit returns why a write must not reach the engine: a blank would lift a restriction, or a part of its PEM would be lost. It returns nil
// for other operations.
func (s *Spec) Admit(ctx context.Context, req *Request) error {
	fields, _ := s.Fields(req.Operation, req.Path)
	if req.Operation != Write || (!fields.HasRestrictions() && !fields.HasPEM()) {
		return nil
	}

	stored := s.shown(ctx, req, Read, req.Path)
	if err := fields.RefuseBlanks(stored, req.Params); err != nil {
		return err
	}
	return fields.RefuseLostPEM(stored, req.Params)
}

// DefectsOfPEM returns the objects of the request's mount with PEM that Admit would refuse.
func (s *Spec) DefectsOfPEM(ctx context.Context, req *Request) (found []Defect) {
	for _, r := range s.Routes() {
		if r.Operation != Write || !r.Input.HasPEM() {
			continue
		}

		for _, path := range s.objectsOf(ctx, req, &r) {
			for _, fault := range r.Input.LostPEM(s.shown(ctx, req, Read, path)) {
				found = append(found, Defect{Path: path, What: "has PEM that is used only in part (" + fault + ")",
					Remedy: "write the field again, with only the parts that are meant to be trusted"})
			}
		}
	}
	return found
}

// objectsOf returns the paths of the objects that a route writes.
func (s *Spec) objectsOf(ctx context.Context, req *Request, r *Route) (paths []string) {
	folder, _, named := strings.Cut(r.Path, "/{")
	if !named {
		return []string{r.Path}
	}

	names, _ := s.shown(ctx, req, List, folder)["keys"].([]string)
	for _, name := range names {
		paths = append(paths, folder+"/"+name)
	}
	return paths
}

// shown returns the data of a read or a list in the request's mount; nil if there is none. What cannot be read counts as absent, so that a
// write can still repair it.
func (s *Spec) shown(ctx context.Context, req *Request, op Operation, path string) field.Shown {
	read := *req
	read.Operation, read.Path, read.Params = op, path, nil

	resp, err := s.Handle(ctx, &read)
	if resp == nil || err != nil {
		return nil
	}
	return resp.Data
}

package task

// Outlet carries the output of a step to its children.
type Outlet[T any] struct {
	task     *Task
	children []child[T]
}

type child[T any] struct {
	step    *Step
	receive func(T)
}

// OutletOf returns the outlet of t for values of type T that has the given owner, such as a *Step.
//
//go:noinline
func OutletOf[T any](t *Task, owner any) *Outlet[T] {
	outlet := t.local(owner, (*Outlet[T])(nil))
	if *outlet == nil {
		*outlet = NewOutlet[T](t)
	}
	return (*outlet).(*Outlet[T])
}

// NewOutlet returns a further outlet, which its owner hands to its children.
func NewOutlet[T any](t *Task) *Outlet[T] { return &Outlet[T]{task: t} }

// Subscribe makes the opening step a child of the outlet.
//
//go:noinline
func (o *Outlet[T]) Subscribe(receive func(T)) {
	o.children = append(o.children, child[T]{o.task.step, receive})
}

// Used reports whether the outlet has a child. It is known once all steps are open.
func (o *Outlet[T]) Used() bool { return len(o.children) > 0 }

// Emit passes v to the children in turn. It panics only if the task stops.
//
//go:noinline
func (o *Outlet[T]) Emit(v T) {
	for i := range o.children {
		call(o.task, &o.children[i], v)
	}
}

func call[T any](t *Task, c *child[T], v T) {
	defer t.leave(t.enter(c.step))
	c.receive(v)
}

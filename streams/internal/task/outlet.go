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

// OutletOf returns the outlet that step has in t for values of type T.
func OutletOf[T any](t *Task, step *Step) *Outlet[T] {
	return Local(t, step, func() *Outlet[T] { return NewOutlet[T](t) })
}

// NewOutlet returns a further outlet, which its owner hands to its children.
func NewOutlet[T any](t *Task) *Outlet[T] { return &Outlet[T]{task: t} }

// Subscribe makes the opening step a child of the outlet.
func (o *Outlet[T]) Subscribe(receive func(T)) {
	o.children = append(o.children, child[T]{o.task.step, receive})
}

// Used reports whether the outlet has a child. It is known once all steps are open.
func (o *Outlet[T]) Used() bool { return len(o.children) > 0 }

// Emit passes v to the children in turn. It panics only if the task stops.
func (o *Outlet[T]) Emit(v T) {
	for i := range o.children {
		o.children[i].call(o.task, v)
	}
}

func (c *child[T]) call(t *Task, v T) {
	defer t.leave(t.enter(c.step))
	c.receive(v)
}

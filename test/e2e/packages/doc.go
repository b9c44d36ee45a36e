// Package packages tests the container image, the Compose files and the Helm chart without a
// container engine. Run it with make suite NAME=packages.
//
// It carries out the last stage of the Dockerfile in a directory, with BusyBox in place of Alpine.
// Each container is a process in a chroot of a copy, with the user, command, variables and files
// that docker-compose config or helm template gives it. All share one private network namespace,
// which has only a loopback interface. So if there are several, each gets its own loopback address,
// and its wildcard listeners are narrowed to that address. Nothing else is changed.
package packages

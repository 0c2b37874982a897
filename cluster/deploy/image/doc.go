// Command image builds container images from existing binaries. It needs no registry, no daemon and
// no root privileges. It writes a Docker archive for each architecture, for `ctr images import`,
// `docker load` and `podman load`. It also writes one OCI image layout with all architectures.
//
// An image has one layer and no base image. It contains the binary, Mozilla's certificate
// authorities from a pinned module, man pages, shell completions, and the few files and folders
// that a process expects. It has no shell. The same input gives the same bytes.
package main

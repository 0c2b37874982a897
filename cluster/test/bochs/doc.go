// Package bochs runs the vectors of the post-quantum keys in the emulator Bochs, so that a machine
// without AVX-512 can test that kernel. `make test-kernels` installs what it needs.
package bochs

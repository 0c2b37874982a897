package main

import (
	"bytes"
	"debug/elf"
	"fmt"
	"os"
)

// machines maps Go's names of the supported architectures to their ELF machine types.
var machines = map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64}

// readBinary reads a program and checks that it can run in an empty image. The program must be
// built for arch and be statically linked.
func readBinary(path, arch string) ([]byte, error) {
	machine, known := machines[arch]
	if !known {
		return nil, fmt.Errorf("unsupported architecture %s: expected amd64 or arm64", arch)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the binary for %s: %w", arch, err)
	}
	file, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return nil, fmt.Errorf("%s is not a Linux executable: %w", path, err)
	}
	if file.Machine != machine {
		return nil, fmt.Errorf("%s is built for %s, not for %s", path, file.Machine, arch)
	}
	for _, segment := range file.Progs {
		if segment.Type == elf.PT_INTERP {
			return nil, fmt.Errorf("%s is linked dynamically, but the image has no libraries: link it statically", path)
		}
	}
	return program, nil
}

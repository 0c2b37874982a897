// Package devchain runs an Ethereum chain for development and tests in the calling
// process: go-ethereum as a library, one block per Period, JSON-RPC over HTTP, and
// the real deposit contract in the genesis block.
//
// There is no consensus client, so there are no validators and no slashing. Deposits signed for
// this chain are invalid on public networks, because no public network has this chain's fork
// version.
//
// # Forks
//
// A new chain runs Amsterdam from block 1 on. A chain that an earlier release created stays on
// Osaka. No chain runs Bogota, so the contract of EIP-8483 logs its requests but never dequeues
// them.
//
// # Durability
//
// A chain continues at its last block after Close and Start, and after its process was killed at
// any instruction. Everything that an RPC response has shown is on disk, because tests for
// duplicate deposits need a chain that never loses a deposit:
//
//   - State is kept by hash and every block's state is written with the block
//     (an archive node). The path-based layout has the newest state only in memory
//     until it is closed.
//   - After every block the database's write-ahead log is forced to disk.
//     Otherwise the last writes, often several blocks, are in a buffer of the process.
//   - A response that was computed while a block was being sealed is delayed until
//     that block is on disk.
//
// Pending transactions are only in memory. Send them again after a restart.
//
// # Size
//
// The genesis block omits the system contracts of EIP-4788 and EIP-2935, as both EIPs permit. These
// contracts change the state in every block, so an archive node with two blocks per second would
// grow by gigabytes per day. Without them an empty block takes only the size of its header.
//
// # Time
//
// Header timestamps are in seconds and must increase with every block. With a Period below one
// second they therefore run ahead of the wall clock. At 500 ms, they advance twice as fast.
// go-ethereum accepts this after the merge.
//
// # Finality
//
// "safe" is the newest block. "finalized" moves in steps of 32 blocks, to each
// block whose number is a multiple of 32 as soon as it is sealed; until block 32
// it is the genesis block. There are no reorgs.
//
// # Limits
//
// Log searches have no index and take about 20 microseconds per block. At two blocks per second,
// searching a day's blocks takes a few seconds.
//
// go-ethereum has one logger per process, which Start replaces. With several chains in a process,
// the Logger of the chain that started last gets the warnings and errors of all chains. go-ethereum
// ends the process if it cannot write a block, for example on a full disk.
//
// The chain listens only on the address that [Chain.RPC] returns: there is no peer-to-peer
// port, discovery, IPC, WebSocket or engine API.
//
// Import this package only to run a chain: building it compiles most of go-ethereum,
// which takes minutes without a build cache.
package devchain

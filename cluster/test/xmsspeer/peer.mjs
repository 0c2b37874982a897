// Answers each line of JSON on its input with one line. Its argument is the folder whose
// node_modules has the library. Bytes are in base64.
import { createRequire } from 'node:module'
import { createInterface } from 'node:readline'

const { XmssSecretKey, VrfSecretKey, xmssVerify, vrfVerify } =
  createRequire(process.argv[1] + '/')('@kevaundray/eth-xmss-vrf')

const bytes = (text) => Buffer.from(text, 'base64')
const keys = {}
const keep = (tree, key) => {
  keys[tree] = key
  return { root: key.publicKey.toString('base64'), cache: key.cacheToBytes().toString('base64') }
}

const operations = {
  build: async ({ tree, seed, levels }) => keep(tree, await (tree === 'XMSS'
    ? XmssSecretKey.fromSeed(bytes(seed), levels)
    : VrfSecretKey.fromSeed(bytes(seed), 0, 2 ** levels - 1))),
  load: async ({ tree, seed, root, cache }) => keep(tree,
    await (tree === 'XMSS' ? XmssSecretKey : VrfSecretKey).fromCacheBytes(bytes(seed), bytes(root), bytes(cache))),
  sign: async ({ message, index }) => ({ proof: (await keys.XMSS.sign(bytes(message), index)).toString('base64') }),
  prove: async ({ index }) => ({ proof: (await keys.VRF.prove(index)).toString('base64') }),
  verify: ({ tree, root, message, index, proof }) => ({
    isValid: tree === 'XMSS'
      ? xmssVerify(bytes(root), bytes(message), bytes(proof))
      : vrfVerify(bytes(root), index, bytes(proof)),
  }),
}

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line)
  const [usage, start] = [process.cpuUsage(), process.hrtime.bigint()]
  let answer
  try {
    answer = await operations[request.operation](request)
  } catch (error) {
    answer = { error: String(error) }
  }
  const { user, system } = process.cpuUsage(usage)
  const elapsed = Number(process.hrtime.bigint() - start)
  console.log(JSON.stringify({ ...answer, processor: 1000 * (user + system), elapsed }))
}

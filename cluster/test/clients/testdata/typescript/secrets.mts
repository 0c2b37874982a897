// Decrypts validator keys as docs/reference/http-api.md describes.
import assert from "node:assert/strict";
import {Aes256Gcm, CipherSuite, DhkemX25519HkdfSha256, HkdfSha256} from "@hpke/core";
import {XWing} from "@hpke/hybridkem-x-wing";
import {bls12_381} from "@noble/curves/bls12-381.js";
import type {components} from "./api.js";

type Schemas = components["schemas"];
export type Kem = Schemas["Recipient"]["kem"];
export type Pod = {namespace: string; pod: string; podUid: string};
export type Secrets = {fence: number; keys: {pubkey: string; path: string; secret: string}[]};

export function suiteOf(kem: Kem): CipherSuite {
	return new CipherSuite({kem: kem === 32 ? new DhkemX25519HkdfSha256() : new XWing(), kdf: new HkdfSha256(), aead: new Aes256Gcm()});
}

export function allocationInfo(clusterId: string, pod: Pod): Buffer {
	const texts = ["keysteward/v1/allocation-secrets", clusterId, pod.namespace, pod.pod, pod.podUid];
	return Buffer.concat(texts.flatMap((text) => {
		const length = Buffer.alloc(4);
		length.writeUInt32BE(Buffer.byteLength(text));
		return [length, Buffer.from(text)];
	}));
}

export async function decrypt(suite: CipherSuite, recipientKey: CryptoKey, info: Buffer, sealed: Schemas["Sealed"]): Promise<Secrets> {
	const message = Buffer.from(sealed.ciphertext, "base64");
	const enc = message.subarray(0, suite.kem.encSize);
	const plaintext = await suite.open({recipientKey, enc, info}, message.subarray(suite.kem.encSize));
	const secrets: Secrets = JSON.parse(Buffer.from(plaintext).toString());
	for (const key of secrets.keys) {
		const derived = bls12_381.longSignatures.getPublicKey(Buffer.from(key.secret, "base64"));
		assert.equal("0x" + derived.toHex(), key.pubkey);
	}
	return secrets;
}

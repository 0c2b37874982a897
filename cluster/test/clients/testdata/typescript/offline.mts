// Checks the API's description and the test vectors: node offline.mjs OPENAPI VECTORS
import assert from "node:assert/strict";
import {readFileSync} from "node:fs";
import {Ajv} from "ajv";
import {parse} from "yaml";
import {allocationInfo, decrypt, suiteOf} from "./secrets.mjs";

const [documentFile, vectorsFile] = process.argv.slice(2);

// This parser follows YAML 1.2, which has no merge keys.
const document = parse(readFileSync(documentFile, "utf8"));
assert.deepEqual(document, parse(readFileSync(documentFile, "utf8"), {merge: true}));

const ajv = new Ajv({strict: false, validateFormats: false}).addSchema(document, "api");
for (const name of Object.keys(document.components.schemas)) {
	ajv.compile({$ref: "api#/components/schemas/" + name});
}
for (const value of [null, 1, "text", [], {}]) {
	assert(ajv.validate("api#/components/schemas/KeyValue", {value}));
}

for (const vector of JSON.parse(readFileSync(vectorsFile, "utf8"))) {
	const suite = suiteOf(vector.recipient.kem);
	const key = await suite.kem.deserializePrivateKey(Buffer.from(vector.privateKeyHex, "hex"));
	const secrets = await decrypt(suite, key, allocationInfo(vector.clusterId, vector), vector.secrets);
	assert.deepEqual(secrets, JSON.parse(vector.plaintext));
}

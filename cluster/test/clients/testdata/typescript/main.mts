// Gets validator keys and a kubeconfig through any node: node main.mjs URL TOKEN-FILE
import assert from "node:assert/strict";
import {readFileSync, writeFileSync} from "node:fs";
import {setTimeout} from "node:timers/promises";
import createClient from "openapi-fetch";
import type {paths} from "./api.js";
import {allocationInfo, decrypt, type Kem, type Pod, type Secrets, suiteOf} from "./secrets.mjs";

const [baseUrl, tokenFile] = process.argv.slice(2);
const api = createClient<paths>({
	baseUrl,
	headers: {Authorization: "Bearer " + readFileSync(tokenFile, "utf8").trim()},
	redirect: "error",
	signal: AbortSignal.timeout(120_000),
});
const header = {"X-Keysteward-Forward": true};

// until repeats a request while the cluster is working on it or has no leader.
async function until<T>(status: number, send: () => Promise<{data?: T; error?: unknown; response: Response}>): Promise<T> {
	for (;;) {
		const {data, error, response} = await send();
		if (response.status === status) {
			return data as T;
		}
		assert([202, 429, 503].includes(response.status), `${response.url}: ${response.status} ${JSON.stringify(error)}`);
		await setTimeout(1000 * Number(response.headers.get("Retry-After") ?? 1));
	}
}

async function validatorKeys(pod: Pod, keys: number, kem: Kem): Promise<Secrets> {
	const {clusterId} = await until(200, () => api.GET("/v1/cluster", {params: {header}}));
	const suite = suiteOf(kem);
	const pair = await suite.kem.generateKeyPair();
	const key = Buffer.from(await suite.kem.serializePublicKey(pair.publicKey)).toString("base64");
	const allocation = await until(200, () => api.POST("/v1/allocations", {
		params: {header, query: {wait: "30s"}},
		body: {...pod, keys, recipient: {kem, key}},
	}));
	assert("secrets" in allocation && allocation.secrets);
	const secrets = await decrypt(suite, pair.privateKey, allocationInfo(clusterId, pod), allocation.secrets);
	assert.equal(secrets.fence, allocation.fence);
	assert.deepEqual(secrets.keys.map((key) => key.pubkey), allocation.keys);
	return secrets;
}

async function kubeconfigOfNewCloud(project: string, cloud: string, userName: string): Promise<string> {
	const clouds = "/v2/projects/{project}/logical-clouds";
	const params = {path: {project, cloud}, header: {...header, "Idempotency-Key": crypto.randomUUID()}};
	await until(201, () => api.POST(clouds, {
		params,
		body: {metadata: {name: cloud}, spec: {namespace: cloud, user: {userName}, clusterRoles: [{name: "view"}]}},
	}));
	params.header["Idempotency-Key"] = crypto.randomUUID();
	await until(201, () => api.POST(`${clouds}/{cloud}/cluster-references`, {
		params,
		body: {metadata: {name: "eu"}, spec: {clusterProvider: "acme", cluster: "eu"}},
	}));
	await until(202, () => api.POST(`${clouds}/{cloud}/instantiate`, {params: {path: params.path, header}}));
	return until(200, () => api.GET(`${clouds}/{cloud}/kubeconfig`, {
		params: {path: params.path, header, query: {wait: "30s"}},
		parseAs: "text",
	}));
}

const pod = {namespace: "staking", pod: "a", podUid: "uid-a"};
const secrets = await validatorKeys(pod, 2, 25722);
assert.deepEqual((await validatorKeys(pod, 2, 32)).keys, secrets.keys);
console.log(secrets.keys.map((key) => key.pubkey).join("\n"));
writeFileSync("kubeconfig", await kubeconfigOfNewCloud("shop", "blog", "bob"), {mode: 0o600});

// Kubernetes' API server on a store, on this machine alone, and a client that changes one object again and again.
import { spawn } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import https from 'node:https';
import { join } from 'node:path';
import { findPlaces, sleep } from './servers.mjs';

const READY_MS = 120_000;
const OBJECTS = '/api/v1/namespaces/default/configmaps';

/** `targets`: of the store. Its files go into `dir`. */
export async function startApiServer(program, targets, dir) {
  const [{ client: port }] = await findPlaces(1);
  const [token, key, tokens, logFile] = [randomUUID(), ...['accounts.key', 'tokens.csv', 'apiserver.log'].map((name) => join(dir, name))];
  fs.writeFileSync(key, generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey.export({ type: 'pkcs1', format: 'pem' }));
  fs.writeFileSync(tokens, `${token},bench,1,system:masters\n`);
  const flags = {
    'etcd-servers': targets.map((target) => `http://${target}`).join(),
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'secure-port': port,
    'endpoint-reconciler-type': 'none',
    'cert-dir': join(dir, 'certificates'),
    'token-auth-file': tokens,
    'service-account-issuer': 'bench',
    'service-account-key-file': key,
    'service-account-signing-key-file': key,
  };
  const log = fs.openSync(logFile, 'w');
  const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  const child = spawn(program, args, { stdio: ['ignore', log, log] });
  await once(child, 'spawn');
  const ended = once(child, 'exit');
  const agent = new https.Agent({ keepAlive: true, rejectUnauthorized: false });
  const stop = async () => {
    agent.destroy();
    child.kill('SIGKILL');
    await ended;
  };
  const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' };
  const call = async (method, path, body) => {
    const request = https.request({ host: '127.0.0.1', port, agent, method, path, headers }).end(JSON.stringify(body));
    const [response] = await once(request, 'response');
    const text = Buffer.concat(await response.toArray()).toString();
    if (response.statusCode >= 300) throw new Error(`${method} ${path}: ${text}`);
    return JSON.parse(text);
  };
  let object;
  let refusal = 'it does not listen';
  for (const endMs = performance.now() + READY_MS; object === undefined; await sleep(200)) {
    // It says when it listens; the namespace comes a moment later.
    if (fs.readFileSync(logFile, 'utf8').includes('Serving securely'))
      object = await call('POST', OBJECTS, { metadata: { name: 'bench' } }).catch(({ message }) => void (refusal = message));
    if (object !== undefined || (child.exitCode === null && performance.now() < endMs)) continue;
    await stop();
    throw new Error(`not ready: ${program}: ${refusal}\n${fs.readFileSync(logFile, 'utf8').slice(-2000)}`);
  }
  const update = async () => (object = await call('PUT', `${OBJECTS}/bench`, { ...object, data: { text: randomUUID().repeat(8) } }));
  return { update, stop };
}

// Runs a real Kubernetes control plane on loopback: kube-apiserver, which stores its data in a DistroKV member, and the
// controllers of kube-controller-manager that the chart needs. It has no nodes; see kubelet.ts.
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import fs from 'node:fs';
import type { IncomingMessage } from 'node:http';
import https from 'node:https';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { createAuthority } from '../certificates.ts';
import { freePorts } from '../cluster.ts';
import { type Containers } from './containers.ts';
import type { KubernetesObject } from './objects.ts';
import { waitUntil } from '../wait.ts';

/** The kinds of cert-manager and the Prometheus Operator. They are registered without their schemas. */
const customKinds = [
  ['cert-manager.io', 'Certificate'],
  ['cert-manager.io', 'Issuer'],
  ['monitoring.coreos.com', 'PodMonitor'],
] as const;

export class ControlPlane {
  readonly #containers: Containers;
  readonly #directory: string;
  readonly #port: number;
  readonly #ca: string;
  readonly #token = randomUUID();
  readonly #agent: https.Agent;

  /** The processes end when `containers` is disposed of. */
  static async start(containers: Containers): Promise<ControlPlane> {
    const store = containers.sandbox({ '/data': containers.volume('control-plane-store') });
    const urls = ['--listen-client-urls=http://0.0.0.0:2379', '--listen-peer-urls=http://0.0.0.0:2380'];
    store.run(['distrokv', 'server', '--data-dir=/data/store', ...urls], {});
    const plane = await ControlPlane.startApiServer(containers, `http://${store.address}:2379`);
    plane.#startControllers(plane.#ca);
    for (const [group, kind] of customKinds) await plane.#register(group, kind);
    return plane;
  }

  /** Starts only the API server, on a store that the caller runs. */
  static async startApiServer(containers: Containers, storeUrl: string): Promise<ControlPlane> {
    const [port = 0] = await freePorts(1);
    const authority = await createAuthority('control plane');
    const plane = new ControlPlane(containers, port, authority.cert);
    await plane.#startApiServer(storeUrl, await authority.issue('kube-apiserver'));
    return plane;
  }

  private constructor(containers: Containers, port: number, ca: string) {
    this.#containers = containers;
    this.#directory = containers.volume('control-plane');
    this.#port = port;
    this.#ca = ca;
    this.#agent = new https.Agent({ keepAlive: true, ca });
  }

  /** Runs Helm against this control plane, and returns its output. Throws if it fails. */
  helm(...args: readonly string[]): Promise<string> {
    const env = { PATH: process.env['PATH'], HOME: this.#directory, KUBECONFIG: path.join(this.#directory, 'kubeconfig') };
    return this.#containers.start(['helm', ...args], env).result();
  }

  /** Calls the API. Throws if the response is an error. A PATCH is a merge patch. */
  async call<T>(method: string, url: string, body?: object): Promise<T> {
    const response = await this.#request(method, url, body);
    const text = Buffer.concat((await response.toArray()) as Buffer[]).toString();
    if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${url}: ${text}`);
    return JSON.parse(text) as T;
  }

  /** Returns a map from "NAMESPACE/NAME" to the objects at `url`, which a watch keeps up to date. */
  async watch<T extends KubernetesObject>(url: string, onEvent?: (type: string, object: T) => void): Promise<ReadonlyMap<string, T>> {
    const objects = new Map<string, T>();
    const lines = createInterface(await this.#request('GET', `${url}?watch=true&timeoutSeconds=86400`));
    // The watch ends with an error when the API server is killed.
    lines.on('error', () => {});
    lines.on('line', (line) => {
      const { type, object } = JSON.parse(line) as { type: string; object: T };
      onEvent?.(type, object);
      const key = `${object.metadata.namespace}/${object.metadata.name}`;
      if (type === 'DELETED') objects.delete(key);
      else objects.set(key, object);
    });
    return objects;
  }

  async #request(method: string, url: string, body?: object): Promise<IncomingMessage> {
    const text = body === undefined ? '' : JSON.stringify(body);
    const headers = {
      authorization: `Bearer ${this.#token}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(text),
    };
    const request = https.request({ host: '127.0.0.1', port: this.#port, agent: this.#agent, method, path: url, headers }).end(text);
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    request.on('error', () => {});
    return response;
  }

  async #startApiServer(storeUrl: string, { cert, key }: { readonly cert: string; readonly key: string }): Promise<void> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const accountKey = this.#write('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }));
    const server = this.#run('kube-apiserver', {
      'etcd-servers': storeUrl,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': this.#port,
      'endpoint-reconciler-type': 'none',
      'enable-priority-and-fairness': false,
      'tls-cert-file': this.#write('tls.crt', cert),
      'tls-private-key-file': this.#write('tls.key', key),
      'token-auth-file': this.#write('tokens.csv', `${this.#token},test,1,system:masters\n`),
      'service-account-issuer': 'test',
      'service-account-key-file': accountKey,
      'service-account-signing-key-file': accountKey,
    });
    const isServing = (): Promise<unknown> => this.call('GET', '/api/v1/namespaces/default');
    await Promise.race([waitUntil('the API server serves', isServing, { retryOn: /./ }), server.result()]);
  }

  #startControllers(ca: string): void {
    const kubeconfig = {
      clusters: [
        { name: 'test', cluster: { server: `https://127.0.0.1:${this.#port}`, 'certificate-authority': this.#write('ca.crt', ca) } },
      ],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    };
    this.#run('kube-controller-manager', {
      kubeconfig: this.#write('kubeconfig', JSON.stringify(kubeconfig)),
      controllers: 'statefulset,job,serviceaccount,pvc-protection',
      'leader-elect': false,
      'secure-port': 0,
      'flex-volume-plugin-dir': this.#directory,
    });
  }

  async #register(group: string, kind: string): Promise<void> {
    const plural = `${kind.toLowerCase()}s`;
    const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
    await this.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: 'Namespaced', names: { kind, plural }, versions: [{ name: 'v1', served: true, storage: true, schema }] },
    });
    await waitUntil(`the API server serves ${plural}`, () => this.call('GET', `/apis/${group}/v1/${plural}`), { retryOn: /./ });
  }

  #run(program: string, flags: Readonly<Record<string, string | number | boolean>>): ReturnType<Containers['start']> {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    return this.#containers.start([program, ...args], { PATH: process.env['PATH'], GOGC: '400' });
  }

  #write(name: string, contents: string | Buffer): string {
    const file = path.join(this.#directory, name);
    fs.writeFileSync(file, contents, { mode: 0o600 });
    return file;
  }
}

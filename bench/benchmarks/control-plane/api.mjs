// A minimal client of the Kubernetes API.
import { once } from 'node:events';
import https from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { sleep } from '../../lib/async.mjs';
import { mustMatch } from '../../lib/match.mjs';
import { PATIENCE } from './machine.mjs';

const RETRY_MS = 500;
/**
 * The status with which a call fails if an earlier attempt has taken effect.
 *
 * @type {Record<string, number>}
 */
const ALREADY_DONE = { POST: 409, DELETE: 404 };

/**
 * The fields of pods and nodes that the benchmarks read.
 *
 * @typedef {object} ApiObject
 * @property {{ name: string, labels?: Record<string, string>, deletionTimestamp?: string }} metadata
 * @property {{ nodeName?: string, taints?: object[] }} spec
 * @property {{ phase?: string, conditions?: { type: string, status: string }[] }} status
 */

export class Api {
  #url;
  #agent;

  /** @param {string} kubeconfig The text of a file that kubeadm has written. */
  constructor(kubeconfig) {
    /** @param {string} name */
    const field = (name) => mustMatch(new RegExp(`${name}: (\\S+)`), kubeconfig)[1];
    /** @param {string} name */
    const pem = (name) => Buffer.from(field(`${name}-data`), 'base64');
    this.#url = field('server');
    this.#agent = new https.Agent({
      keepAlive: true,
      ca: pem('certificate-authority'),
      cert: pem('client-certificate'),
      key: pem('client-key'),
    });
  }

  /** @type {(method: string, path: string, body?: object) => Promise<import('node:http').IncomingMessage>} */
  async #send(method, path, body) {
    const headers = { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
    const request = https.request(this.#url + path, { agent: this.#agent, method, headers }).end(JSON.stringify(body));
    // Once there is a response, it reports the errors of the connection.
    request.on('error', () => {});
    const [response] = await once(request, 'response');
    if (response.statusCode < 300) return response;
    throw Object.assign(new Error(`${method} ${path}: ${await text(response)}`), { status: response.statusCode });
  }

  /** Makes one attempt, and resolves with the parsed body. @type {(method: string, path: string, body?: object) => Promise<any>} */
  async call(method, path, body) {
    const response = await this.#send(method, path, body);
    return response.headers['content-type'] === 'application/json' ? JSON.parse(await text(response)) : text(response);
  }

  /** Retries through an outage, as a controller does. @type {Api['call']} */
  async retry(method, path, body) {
    for (const deadlineMs = performance.now() + PATIENCE.timeoutMs; ; await sleep(RETRY_MS)) {
      try {
        return await this.call(method, path, body);
      } catch (error) {
        const { status = 503 } = /** @type {{ status?: number }} */ (error);
        if (status === ALREADY_DONE[method]) return undefined;
        if ((status < 500 && status !== 429) || performance.now() > deadlineMs) throw error;
      }
    }
  }

  /**
   * Returns the objects of a collection by name, and keeps them up to date until the process exits.
   *
   * @param {string} path
   * @param {(object: ApiObject, previous?: ApiObject) => void} onUpdate
   */
  inform(path, onUpdate) {
    /** @type {Map<string, ApiObject>} */
    const objects = new Map();
    /** @param {ApiObject} object */
    const update = (object) => {
      const previous = objects.get(object.metadata.name);
      objects.set(object.metadata.name, object);
      onUpdate(object, previous);
    };
    const listAndWatch = async () => {
      /** @type {{ items: ApiObject[], metadata: { resourceVersion: string } }} */
      const { items, metadata } = await this.call('GET', path);
      const names = new Set(items.map((item) => item.metadata.name));
      for (const name of objects.keys()) if (!names.has(name)) objects.delete(name);
      items.forEach(update);
      const input = await this.#send('GET', `${path}?watch=1&resourceVersion=${metadata.resourceVersion}`);
      for await (const line of createInterface({ input })) {
        const { type, object } = JSON.parse(line);
        if (type === 'DELETED') objects.delete(object.metadata.name);
        else if (type !== 'ERROR') update(object);
      }
    };
    const again = () => setTimeout(() => void listAndWatch().then(again, again), RETRY_MS);
    again();
    return objects;
  }
}

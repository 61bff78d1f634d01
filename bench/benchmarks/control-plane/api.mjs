// A minimal client of the Kubernetes API.
import { once } from 'node:events';
import https from 'node:https';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { sleep } from '../../lib/async.mjs';
import { PATIENCE } from './machine.mjs';

const RETRY_MS = 500;
/** The status with which a call fails if an earlier attempt has taken effect. */
const ALREADY_DONE = { POST: 409, DELETE: 404 };

/** @typedef {{ metadata: { name: string }, spec: object, status: object }} ApiObject */

export class Api {
  #url;
  #agent;

  /** @param {string} kubeconfig The text of a file that kubeadm has written. */
  constructor(kubeconfig) {
    const field = (name) => new RegExp(`${name}: (\\S+)`).exec(kubeconfig)[1];
    const pem = (name) => Buffer.from(field(`${name}-data`), 'base64');
    this.#url = field('server');
    this.#agent = new https.Agent({
      keepAlive: true,
      ca: pem('certificate-authority'),
      cert: pem('client-certificate'),
      key: pem('client-key'),
    });
  }

  async #send(method, path, body) {
    const headers = { 'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json' };
    const request = https.request(this.#url + path, { agent: this.#agent, method, headers }).end(JSON.stringify(body));
    // Once there is a response, it reports the errors of the connection.
    request.on('error', () => {});
    const [response] = await once(request, 'response');
    if (response.statusCode < 300) return response;
    throw Object.assign(new Error(`${method} ${path}: ${await text(response)}`), { status: response.statusCode });
  }

  /** Makes one attempt. @type {(method: string, path: string, body?: object) => Promise<unknown>} */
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
        const { status = 503 } = error;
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
    const objects = new Map();
    const update = (object) => {
      const previous = objects.get(object.metadata.name);
      objects.set(object.metadata.name, object);
      onUpdate(object, previous);
    };
    const listAndWatch = async () => {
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

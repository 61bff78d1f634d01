// A minimal HTTP server for the static files in a directory. It listens on localhost only.
import { createReadStream, statSync } from 'node:fs';
import { createServer } from 'node:http';
import { extname, join, posix } from 'node:path';

const contentTypes = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.svg': 'image/svg+xml',
  '.png': 'image/png',
  '.json': 'application/json',
  '.txt': 'text/plain; charset=utf-8',
  '.md': 'text/plain; charset=utf-8',
};

/** Serves the files under the path `base`, which has a slash at each end. Resolves to the server once it is listening. */
export function serveFolder(folder, port, base = '/') {
  const server = createServer((request, response) => {
    // The served files have plain ASCII names, so the path needs no percent-decoding.
    const path = posix.normalize(`/${request.url.split('?')[0].replaceAll('\\', '/')}`).replace(/\/$/, '/index.html');
    const file = join(folder, path.slice(base.length));
    if (!path.startsWith(base) || !statSync(file, { throwIfNoEntry: false })?.isFile()) return response.writeHead(404).end('not found\n');
    response.writeHead(200, { 'content-type': contentTypes[extname(file)] ?? 'application/octet-stream', 'cache-control': 'no-store' });
    createReadStream(file).pipe(response);
  });
  return new Promise((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, '127.0.0.1', () => resolve(server));
  });
}

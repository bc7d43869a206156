/** TCP on the simulated network. */
import EventEmitter from "node:events";
import { Duplex } from "node:stream";
import { Channel } from "./loop";
import { type Callback, callbackIn, codedError, decode, encode, facts, unavailable } from "./system";

const ERRNOS: Record<string, number> = { ENOTFOUND: -3008, ECONNREFUSED: -111, ETIMEDOUT: -110 };

export function networkError(code: string, address: string, port: number): Error {
  const errno = ERRNOS[code];
  if (code === "ECONNRESET") return codedError(code, "socket hang up");
  if (code === "ENOTFOUND")
    return codedError(code, `getaddrinfo ${code} ${address}`, { errno, syscall: "getaddrinfo", hostname: address });
  return codedError(code, `connect ${code} ${address}:${port}`, { errno, syscall: "connect", address, port });
}

/** From the arguments of `listen` or `connect`. */
function endpointIn([first, second]: unknown[]): { port: number; host: string } {
  const given = first && typeof first === "object" ? first : { port: first, host: second };
  const { port, host, path } = given as Record<string, unknown>;
  const number = typeof port === "function" ? 0 : Number(port ?? 0);
  if (path || (typeof port === "string" && Number.isNaN(number)))
    throw unavailable("the Unix socket {name}", String(path ?? port));
  if (!(number >= 0 && number < 65536))
    throw codedError("ERR_SOCKET_BAD_PORT", `Port should be >= 0 and < 65536. Received ${port}.`);
  return { port: number, host: typeof host === "string" ? host : "" };
}

export class Socket extends Duplex {
  connecting = false;
  remoteAddress: string | undefined;
  localAddress = facts.address;
  #channel: Channel | undefined;
  #idle: NodeJS.Timeout | undefined;

  constructor({ allowHalfOpen = false } = {}) {
    super({ allowHalfOpen });
  }

  open(id?: number): Channel {
    const handlers = {
      connect: (address: string) => {
        this.connecting = false;
        this.remoteAddress = address;
        this.emit("connect");
        this.emit("ready");
      },
      data: (text: string) => {
        this.#idle?.refresh();
        this.push(text ? decode(text) : null);
        if (!text) this.read(0);
      },
      error: (...details: Parameters<typeof networkError>) => this.destroy(networkError(...details)),
    };
    this.#channel = new Channel(handlers, id);
    return this.#channel;
  }

  connect(...values: unknown[]): this {
    const { host, port } = endpointIn(values);
    this.connecting = true;
    this.open().send("connect", host || "localhost", port);
    return this.once("connect", callbackIn(values) ?? (() => {}));
  }

  override _read(): void {}

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#idle?.refresh();
    if (chunk.length > 0) this.#channel?.send("send", encode(chunk));
    done();
  }

  override _final(done: () => void): void {
    this.#channel?.send("send", "");
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    clearTimeout(this.#idle);
    this.#channel?.close();
    done(error);
  }

  setTimeout(delay: number, done?: Callback): this {
    clearTimeout(this.#idle);
    this.#idle = delay ? setTimeout(() => this.emit("timeout"), delay).unref() : undefined;
    return done ? this.once("timeout", done) : this;
  }

  /** There are no packets. */
  setNoDelay(): this {
    return this;
  }

  setKeepAlive(): this {
    return this;
  }

  ref(): this {
    this.#channel?.keepAlive(true);
    return this;
  }

  unref(): this {
    this.#channel?.keepAlive(false);
    return this;
  }
}

export class Server extends EventEmitter {
  protected scheme = "tcp";
  protected readonly sockets = new Set<Socket>();
  #channel: Channel | undefined;
  #address: { address: string; family: string; port: number } | null = null;

  get listening(): boolean {
    return this.#address !== null;
  }

  listen(...values: unknown[]): this {
    const { host, port } = endpointIn(values);
    const address = host === "localhost" ? "127.0.0.1" : host || "::";
    const bound = {
      address,
      family: address.includes(":") ? "IPv6" : "IPv4",
      port: port || 32768 + Math.floor(Math.random() * 28000),
    };
    this.#address = bound;
    this.#channel = new Channel({
      listening: () => this.emit("listening"),
      error: (code: string, reason: string) => {
        this.#release();
        this.emit(
          "error",
          codedError(code, `listen ${code}: ${reason} ${address}:${port}`, { syscall: "listen", address, port }),
        );
      },
      connection: (id: number, client: string, request: never) => {
        const socket = Object.assign(new Socket(), { localPort: bound.port });
        socket.remoteAddress = address === "::" ? `::ffff:${client}` : client;
        this.sockets.add(socket);
        socket.once("close", () => {
          this.sockets.delete(socket);
          this.#closeIfDrained();
        });
        this.accept(socket, socket.open(id), request);
      },
    }).send("listen", this.scheme, address, bound.port);
    return this.once("listening", callbackIn(values) ?? (() => {}));
  }

  protected accept(socket: Socket, _channel: Channel, _request: never): void {
    this.emit("connection", socket);
  }

  #release(): void {
    this.#channel?.close();
    this.#address = null;
  }

  #closeIfDrained(): void {
    if (!this.listening && this.sockets.size === 0) process.nextTick(() => this.emit("close"));
  }

  address(): object | null {
    return this.#address;
  }

  close(done?: Callback): this {
    this.#release();
    this.#closeIfDrained();
    return done ? this.once("close", done) : this;
  }

  unref(): this {
    this.#channel?.keepAlive(false);
    return this;
  }
}

const connect = (...values: unknown[]) => new Socket().connect(...values);
const isIPv4 = (text: string) => /^((25[0-5]|(2[0-4]|1\d|[1-9])?\d)\.){4}$/.test(`${text}.`);
const isIPv6 = (text: string) => /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`);

export default {
  ...{ Socket, Server, connect, createConnection: connect, isIPv4, isIPv6 },
  createServer: (...values: unknown[]) => new Server().on("connection", callbackIn(values) ?? (() => {})),
  isIP: (text: string) => (isIPv4(text) ? 4 : isIPv6(text) ? 6 : 0),
};

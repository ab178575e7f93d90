// The page keeps only the id of the chat, in its address. All else comes from the server.
const chat = new URLSearchParams(location.search).get("chat") ?? crypto.randomUUID();
history.replaceState(null, "", `?chat=${encodeURIComponent(chat)}`);

const turnsUrl = `chats/${encodeURIComponent(chat)}/turns`;
const turns = document.querySelector("#turns");
const status = document.querySelector("#status");
const input = document.querySelector("input");
const send = document.querySelector("#send");
const stop = document.querySelector("#stop");
const RECONNECTING = "The server is away. Reconnecting…";
let lastNumber = 0;

// A model's text is not to be trusted, so it never becomes HTML.
function add(parent, className, text = "", tag = "div") {
  const element = document.createElement(tag);
  element.className = className;
  element.textContent = text;
  return parent.appendChild(element);
}

// Every request of this service is safe to repeat. Returns the response, or null after a refusal.
async function request(method, url, body) {
  const headers = { "Content-Type": "application/json" };
  const options = { method, headers, body: JSON.stringify(body) };
  for (let attempt = 0; attempt < 60; attempt++) {
    const response = await fetch(url, options).catch(() => null);
    if (response?.ok) {
      status.textContent = "";
      return response;
    }
    if (response && response.status < 500) {
      const { detail } = await response.json();
      status.textContent = typeof detail === "string" ? detail : "The request is not valid.";
      return null;
    }
    status.textContent = RECONNECTING;
    await new Promise((resolve) => setTimeout(resolve, 1000));
  }
  status.textContent = "The server does not answer. Reload the page.";
  return null;
}

function showQuestion(turn) {
  lastNumber = turn.number;
  add(turns, "question", turn.question);
  const answer = add(turns, "answer");
  answer.scrollIntoView();
  return answer;
}

function showEnd(answer, turn) {
  answer.replaceChildren();
  if (turn.state === "answered") {
    add(answer, "text", turn.answer);
  } else {
    const reason = turn.state === "failed" ? turn.answer : "Stopped.";
    add(answer, "note", `${reason} A payment that you had approved may have been made.`);
  }
}

// Returns the element with the buttons.
function showApproval(answer, url, { id, tool, args }) {
  const card = add(answer, "approval");
  add(card, "", `May the assistant call “${tool}”?`, "strong");
  for (const [name, value] of Object.entries(args)) {
    add(card, "", `${name}: ${JSON.stringify(value)}`);
  }
  const buttons = add(card, "note");
  function decide(click, approved) {
    // During a double click, the next approval may scroll under the pointer.
    if (click.detail <= 1) request("PUT", `${url}/approvals/${id}`, { approved });
  }
  add(buttons, "primary", "Approve", "button").onclick = (click) => decide(click, true);
  add(buttons, "", "Reject", "button").onclick = (click) => decide(click, false);
  return buttons;
}

function follow(answer, url) {
  const elements = new Map(); // by the key of an entry, or by the id of an approval
  const events = new EventSource(`${url}/events`); // it reconnects with Last-Event-ID by itself

  function write({ key, is_first }, className, text) {
    if (!elements.has(key)) elements.set(key, add(answer, className));
    if (is_first) elements.get(key).replaceChildren();
    if (text) elements.get(key).append(text);
  }

  const handlers = {
    task_chunk: (entry) => write(entry, "text", entry.data),
    task_progress: (entry) => write(entry, "note", `Tool: ${entry.data.tool}`),
    approval: ({ data }) => elements.set(data.id, showApproval(answer, url, data)),
    decision({ data }) {
      elements.get(data.id).textContent = data.approved ? "Approved" : "Rejected";
    },
    stuck() {
      status.textContent = "The assistant has a problem. Wait for its repair, or press Stop.";
    },
    reset() {
      elements.clear();
      answer.replaceChildren();
    },
    end({ data }) {
      events.close();
      showEnd(answer, data);
      stop.disabled = true;
      send.disabled = false;
      input.focus();
    },
  };

  events.onmessage = (message) => {
    const wasAtBottom = scrollY + innerHeight >= document.body.scrollHeight - 40;
    const entry = JSON.parse(message.data);
    handlers[entry.type]?.(entry);
    if (wasAtBottom) scrollTo(0, document.body.scrollHeight);
  };
  events.onopen = () => {
    status.textContent = "";
  };
  events.onerror = () => {
    status.textContent ||= RECONNECTING;
    // A browser gives up after an error page, such as the 502 of a proxy. Then read the log anew.
    if (events.readyState === EventSource.CLOSED) {
      handlers.reset();
      setTimeout(follow, 3000, answer, url);
    }
  };
  stop.onclick = () => request("PUT", `${url}/cancellation`);
  stop.disabled = false;
}

// Starts a turn, unless it runs already, and shows it. Returns whether the server has accepted it.
async function open(turn) {
  const url = `${turnsUrl}/${turn.number}`;
  send.disabled = true;
  if (!(await request("PUT", url, { question: turn.question }))) {
    send.disabled = false;
    return false;
  }
  follow(showQuestion(turn), url);
  return true;
}

document.querySelector("form").onsubmit = async (event) => {
  event.preventDefault();
  if (await open({ number: lastNumber + 1, question: input.value })) input.value = "";
};

const saved = await request("GET", turnsUrl);
if (saved) {
  const savedTurns = await saved.json();
  send.disabled = false;
  for (const turn of savedTurns) {
    if (turn.state === "open") await open(turn);
    else showEnd(showQuestion(turn), turn);
  }
}

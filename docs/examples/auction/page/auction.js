const name = new URLSearchParams(location.search).get("lot") ?? "vase";
const address = `lots/${encodeURIComponent(name)}`;
const $ = (selector) => document.querySelector(selector);
let lot = null;

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children); // as text, so a bidder's name cannot be HTML
  return made;
}

function summary() {
  const leader = lot.bids[0]?.bidder;
  if (lot.status === "new") return "Not open yet";
  if (lot.status === "open") return leader ? `${leader} leads` : "No bids yet";
  if (lot.status === "paid") return `Sold to ${leader}, and paid`;
  return leader ? `Sold to ${leader}` : "Closed without a bid";
}

function showLot() {
  const row = (bid) => element("li", element("span", bid.bidder), element("span", `€${bid.euros}`));
  $("#price").textContent = `€${lot.bids[0]?.euros ?? 0}`;
  $("#summary").textContent = summary();
  $("#bids").replaceChildren(...lot.bids.map(row));
  $("button").disabled = lot.status !== "open";
  showClock();
}

function showClock() {
  if (lot?.status !== "open") {
    $("#clock").textContent = "";
    return;
  }
  const seconds = Math.ceil((Date.parse(lot.closes_at) - Date.now()) / 1000);
  $("#clock").textContent = seconds > 0 ? `Closes in ${seconds} s` : "Closing…";
}

// Each connection begins with the whole lot, so the page catches up on what it has missed.
function connect() {
  const events = new EventSource(`${address}/events`);
  events.addEventListener("worker", (event) => {
    $("#connection").textContent = `Live from worker ${event.data}`;
    $("#connection").className = "live";
  });
  events.onmessage = (event) => {
    lot = JSON.parse(event.data);
    showLot();
  };
  // EventSource would reconnect by itself, but not after an error status, such as a proxy's 502.
  events.onerror = () => {
    events.close();
    $("#connection").textContent = "Reconnecting…";
    $("#connection").className = "";
    setTimeout(connect, 1000);
  };
}

// Returns what went wrong, or "". All attempts have the same id, so the bid counts once.
async function sendBid(bid) {
  const url = `${address}/bids/${crypto.randomUUID()}`;
  const headers = { "Content-Type": "application/json" };
  for (let attempt = 0; attempt < 3; attempt++) {
    const response = await fetch(url, { method: "PUT", headers, body: JSON.stringify(bid) }).catch(() => null);
    if (response?.ok) return "";
    if (response?.status === 409) return (await response.json()).detail;
  }
  return "Your bid may not have arrived. Check the latest bids.";
}

$("form").onsubmit = async (event) => {
  event.preventDefault();
  const { bidder, euros } = event.target.elements;
  $("#problem").textContent = await sendBid({ bidder: bidder.value, euros: euros.valueAsNumber });
};

$("#name").textContent = name;
setInterval(showClock, 250);
connect();

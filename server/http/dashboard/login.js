/* login.js: the form for a user or a token. The browser keeps either until the tab is closed. */

/* ANSWER refuses what was GIVEN. Its header WWW-Authenticate says what else the node takes: a user with a password, a token, or both. */
async function askLogin(answer, given) {
	const takes = answer.headers.get("WWW-Authenticate"), users = takes.includes("Basic"), tokens = takes.includes("Bearer");
	if (answer.status === 403) showState("late", "Permission denied", [(await answer.json()).error]);
	else if (users) showState(given ? "late" : "info", given ? "Wrong user name or password" : "Log in to see the dashboard", []);
	else showState(given ? "late" : "info", given ? "Invalid token" : "Enter an API token to see the dashboard", []);
	put($("login").querySelector("[for=user]"), tokens ? "User (leave empty for a token)" : "User");
	put($("login").querySelector("[for=token]"), !users ? "Token" : tokens ? "Password or token" : "Password");
	for (const part of $("login").querySelectorAll("[for=user], #user")) part.hidden = !users;
	$("user").required = users && !tokens;
	$("main").hidden = $("views").hidden = $("logout").hidden = true;
	$("login").hidden = false;
	$(users ? "user" : "token").focus();
}

$("login").addEventListener("submit", event => {
	const user = $("user").value, secret = $("token").value;
	event.preventDefault();
	sessionStorage.setItem("login", user ? "Basic " + btoa(String.fromCharCode(...new TextEncoder().encode(user + ":" + secret))) : "Bearer " + secret);
	$("token").value = "";
	lacksDump = false;
	for (const view of VIEWS.values()) view.needs.forEach(forget);
	turn();
});

$("logout").addEventListener("click", () => {
	sessionStorage.removeItem("login");
	location.reload();
});


package muster;

import com.nimbusds.jose.JWSAlgorithm;
import com.nimbusds.jose.jwk.ECKey;
import com.nimbusds.oauth2.sdk.ClientCredentialsGrant;
import com.nimbusds.oauth2.sdk.TokenRequest;
import com.nimbusds.oauth2.sdk.auth.PrivateKeyJWT;
import com.nimbusds.oauth2.sdk.id.ClientID;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.Principal;
import java.util.Base64;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.boot.web.server.servlet.context.ServletWebServerApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.annotation.Order;
import org.springframework.security.config.annotation.web.builders.HttpSecurity;
import org.springframework.security.oauth2.client.endpoint.OAuth2ClientCredentialsGrantRequest;
import org.springframework.security.oauth2.client.endpoint.RestClientClientCredentialsTokenResponseClient;
import org.springframework.security.oauth2.client.registration.ClientRegistration;
import org.springframework.security.oauth2.client.registration.ClientRegistrations;
import org.springframework.security.oauth2.core.AuthorizationGrantType;
import org.springframework.security.oauth2.jwt.JwtClaimValidator;
import org.springframework.security.oauth2.jwt.JwtDecoder;
import org.springframework.security.oauth2.jwt.JwtValidators;
import org.springframework.security.oauth2.jwt.NimbusJwtDecoder;
import org.springframework.security.web.SecurityFilterChain;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RestController;

/**
 * Spring's authorization server, whose tokens the nodes accept, and a server with Spring Security, which accepts tokens of muster.
 * {@code run.sh} sets SERVER and OTHER_SERVER (two nodes), PLAIN_SERVER (a node with {@code access.plain_jwt_type}), SPRING_ISSUER,
 * SECRETS (a folder), SERVICE_SECRET, CALLER_SECRET and CHOSEN_SECRET.
 */
public final class Spring {
    private static final String SERVER = System.getenv("SERVER");
    private static final String ISSUER = System.getenv("SPRING_ISSUER");
    private static final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    private Spring() {}

    public static void main(String[] args) throws Exception {
        String client = "--spring.security.oauth2.authorizationserver.client.orders.registration.";
        SpringApplication.run(Issuer.class, "--server.port=" + URI.create(ISSUER).getPort(), "--logging.level.root=error",
                "--spring.main.banner-mode=off", "--spring.security.oauth2.authorizationserver.issuer=" + ISSUER,
                client + "client-id=orders", client + "client-secret={noop}secret-of-orders",
                client + "client-authentication-methods=client_secret_basic", client + "authorization-grant-types=client_credentials");
        String foreign = token(ISSUER + "/oauth2/token", "orders:secret-of-orders", "");
        for (String node : new String[] {SERVER, System.getenv("OTHER_SERVER")}) {
            String instance = node + "/nacos/v1/ns/instance";
            answers(200, "GET", instance + "/list?serviceName=orders", foreign);
            answers(403, "POST", instance + "?serviceName=orders&ip=10.0.0.1&port=80", foreign);
        }
        System.out.println("Spring's authorization server: ok");

        ServletWebServerApplicationContext running = (ServletWebServerApplicationContext) SpringApplication.run(Guarded.class,
                "--server.port=0", "--logging.level.root=error", "--spring.main.banner-mode=off");
        String guarded = "http://127.0.0.1:" + running.getWebServer().getPort();
        String caller = "caller:" + System.getenv("CALLER_SECRET");
        String own = token(SERVER + "/oauth/token", caller, "&resource=shop");
        answers(200, "GET", guarded + "/signed", own);
        answers(200, "GET", guarded + "/asked", own);
        answers(401, "GET", guarded + "/signed", token(SERVER + "/oauth/token", caller, "&resource=muster"));
        answers(401, "GET", guarded + "/signed", foreign);
        answers(401, "GET", guarded + "/asked", foreign);
        post(SERVER + "/oauth/revoke", caller, "token=" + own);
        answers(401, "GET", guarded + "/asked", own);
        System.out.println("Spring Security: ok");

        answers(200, "GET", SERVER + "/nacos/v1/ns/instance/list?serviceName=orders", discoveredToken(SERVER));
        String plain = System.getenv("PLAIN_SERVER");
        running = (ServletWebServerApplicationContext) SpringApplication.run(WithDefaults.class, "--server.port=0",
                "--logging.level.root=error", "--spring.main.banner-mode=off",
                "--spring.security.oauth2.resourceserver.jwt.issuer-uri=" + plain);
        String withDefaults = "http://127.0.0.1:" + running.getWebServer().getPort() + "/who";
        answers(200, "GET", withDefaults, discoveredToken(plain));
        answers(401, "GET", withDefaults, discoveredToken(SERVER));
        System.out.println("Spring Security with issuer-uri, as a client and as a resource server: ok");

        URI endpoint = URI.create(SERVER + "/oauth/token");
        ECKey key = ECKey.parse(Files.readString(Path.of(System.getenv("SECRETS"), "signer.json")));
        PrivateKeyJWT signed = new PrivateKeyJWT(new ClientID("signer"), endpoint, JWSAlgorithm.ES256, key.toPrivateKey(), null, null);
        new TokenRequest(endpoint, signed, new ClientCredentialsGrant(), null).toHTTPRequest().send().ensureStatusCode(200);
        System.out.println("Nimbus: private_key_jwt ok");
        System.exit(0);
    }

    /** Gets a token as Spring Boot does for a client that only has an {@code issuer-uri}. */
    private static String discoveredToken(String issuer) {
        ClientRegistration client = ClientRegistrations.fromIssuerLocation(issuer).clientId("moved")
                .clientSecret(System.getenv("CHOSEN_SECRET")).authorizationGrantType(AuthorizationGrantType.CLIENT_CREDENTIALS).build();
        OAuth2ClientCredentialsGrantRequest request = new OAuth2ClientCredentialsGrantRequest(client);
        return new RestClientClientCredentialsTokenResponseClient().getTokenResponse(request).getAccessToken().getTokenValue();
    }

    private static String token(String endpoint, String login, String more) throws IOException, InterruptedException {
        String answer = post(endpoint, login, "grant_type=client_credentials" + more);
        Matcher token = Pattern.compile("\"access_token\":\"([^\"]+)\"").matcher(answer);
        if (!token.find()) {
            throw new IllegalStateException(endpoint + ": " + answer);
        }
        return token.group(1);
    }

    private static String post(String endpoint, String login, String form) throws IOException, InterruptedException {
        String basic = Base64.getEncoder().encodeToString(login.getBytes(StandardCharsets.UTF_8));
        HttpRequest request = HttpRequest.newBuilder(URI.create(endpoint)).header("Authorization", "Basic " + basic)
                .header("Content-Type", "application/x-www-form-urlencoded").POST(HttpRequest.BodyPublishers.ofString(form)).build();
        return HTTP.send(request, HttpResponse.BodyHandlers.ofString()).body();
    }

    private static void answers(int status, String method, String address, String token) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(address)).header("Authorization", "Bearer " + token)
                .method(method, HttpRequest.BodyPublishers.noBody()).build();
        HttpResponse<String> answer = HTTP.send(request, HttpResponse.BodyHandlers.ofString());
        if (answer.statusCode() != status) {
            throw new IllegalStateException(method + " " + address + ": " + answer + " " + answer.headers().map() + " " + answer.body());
        }
    }

    /** All of it comes from its settings. */
    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    static class Issuer {}

    /** A resource server that only has an {@code issuer-uri}. */
    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @RestController
    static class WithDefaults {
        @GetMapping("/who")
        String caller(Principal caller) {
            return caller.getName();
        }
    }

    /** Checks tokens by the rules of RFC 9068 with the public keys, and by asking muster. */
    @Configuration(proxyBeanMethods = false)
    @EnableAutoConfiguration
    @RestController
    static class Guarded {
        @GetMapping({"/signed", "/asked"})
        String caller(Principal caller) {
            return caller.getName();
        }

        @Bean
        @Order(1)
        SecurityFilterChain signed(HttpSecurity http) throws Exception {
            http.securityMatcher("/signed").authorizeHttpRequests(requests -> requests.anyRequest().authenticated());
            http.oauth2ResourceServer(server -> server.jwt(jwt -> jwt.decoder(decoder())));
            return http.build();
        }

        @Bean
        @Order(2)
        SecurityFilterChain asked(HttpSecurity http) throws Exception {
            http.authorizeHttpRequests(requests -> requests.anyRequest().authenticated());
            http.oauth2ResourceServer(server -> server.opaqueToken(token -> token.introspectionUri(SERVER + "/oauth/introspect")
                    .introspectionClientCredentials("service", System.getenv("SERVICE_SECRET"))));
            return http.build();
        }

        private static JwtDecoder decoder() {
            NimbusJwtDecoder decoder = NimbusJwtDecoder.withIssuerLocation(SERVER).validateType(false).build();
            decoder.setJwtValidator(JwtValidators.createAtJwtValidator().issuer(SERVER).audience("shop")
                    .validators(all -> all.put("client_id", new JwtClaimValidator<>("client_id", Objects::nonNull))).build());
            return decoder;
        }
    }
}

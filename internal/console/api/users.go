package api

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/moldau/moldau/internal/client/admin"
)

func (a *API) userRoutes() {
	const tag = "Security"
	route(a, operation{method: http.MethodGet, path: "/users", id: "listUsers", tag: tag, summary: "List the users that log in with SCRAM"}, listUsers)
	route(a, operation{method: http.MethodPut, path: "/users/{user}", id: "putUser", tag: tag, summary: "Create a user, or change its password"}, putUser)
	emptyRoute(a, operation{method: http.MethodDelete, path: "/users/{user}", id: "deleteUser", tag: tag, summary: "Delete a user; its ACLs and quotas stay"}, deleteUser)
}

// InUser is embedded in the input of a route below /users/{user}.
type InUser struct {
	User string `path:"user" doc:"The user's name, without User:."`
}

type userList struct {
	Users []admin.User `json:"users" doc:"Sorted by name."`
	Partial
}

func listUsers(ctx context.Context, c *call, _ *struct{}) (*userList, error) {
	users, err := admin.ListUsers(ctx, c.client)
	return &userList{users, c.partial()}, err
}

type newPassword struct {
	Password string `json:"password" minLength:"1" maxLength:"1024" writeOnly:"true" doc:"Only a salted hash is sent to the brokers."`
}

type putUserInput struct {
	InUser
	Body newPassword
}

func putUser(ctx context.Context, c *call, in *putUserInput) (*admin.User, error) {
	user, err := admin.FindUser(ctx, c.client, in.User)
	if _, isNew := errors.AsType[*admin.UnknownUserError](err); isNew {
		if strings.HasPrefix(in.User, "User:") {
			return nil, statusErrorf(http.StatusUnprocessableEntity, "%q is a principal; give the name without User:", in.User)
		}
		user.Name = in.User
		for _, m := range admin.ScramMechanisms {
			user.Credentials = append(user.Credentials, admin.NewCredential(m, admin.ScramIterations))
		}
	} else if err != nil {
		return nil, err
	}
	if err := admin.SetPassword(ctx, c.client, user, in.Body.Password); err != nil {
		return nil, err
	}
	c.awaitCredentials(ctx, in.User, len(user.Credentials))
	return &user, nil
}

func deleteUser(ctx context.Context, c *call, in *InUser) error {
	user, err := admin.FindUser(ctx, c.client, in.User)
	if err == nil {
		err = admin.DeleteUser(ctx, c.client, user)
	}
	if err == nil {
		c.awaitCredentials(ctx, in.User, 0)
	}
	return err
}

func (c *call) awaitCredentials(ctx context.Context, user string, count int) {
	c.await(ctx, func(ctx context.Context, broker kmsg.Requestor) (bool, error) {
		req := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: user}}}
		resp, err := req.RequestWith(ctx, broker)
		return err == nil && (len(resp.Results) != 1 || len(resp.Results[0].CredentialInfos) == count), err
	})
}
